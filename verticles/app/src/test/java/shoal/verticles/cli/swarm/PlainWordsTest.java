package shoal.verticles.cli.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.Reply;
import tools.jackson.databind.json.JsonMapper;

final class PlainWordsTest {
    @Test
    void aModelsLinesSayWhatEachMachineDoesForIt() {
        String model = """
                {"name": "smol", "ready": true, "generations": 1, "nodes": [
                  {"name": "laptop", "state": "helping", "on_battery": true},
                  {"name": "desk", "state": "serving", "kernels": "vulkan:0"},
                  {"name": "attic", "state": "standby"},
                  {"name": "games", "state": "idle", "in_use": true},
                  {"name": "cellar", "state": "idle"}]}""";
        assertEquals(
                "smol: ready, 1 request\n  runs on desk (vulkan:0), laptop (on battery); in reserve: attic; in use: games",
                StatusText.brief(
                        OrderCodec.read(ModelStatus.class, JsonMapper.shared().readTree(model))));
    }

    @Test
    void aCopyOnAMachineOfAnotherVersionIsNotCalledOff() {
        String status = """
                {"swarm": "home", "private": true, "machine": "desk", "idle": false, "models": [], "members": [
                  {"name": "attic", "id": "01", "administrator": false, "version": "0.7.0", "must_upgrade": true, "role": "standby"},
                  {"name": "shed", "id": "02", "administrator": false, "version": "0.7.0", "must_upgrade": false, "role": "standby"}],
                 "warnings": [], "copies": [{"model": "m", "whole": true, "lost_with": [], "trouble": "", "mirrors": [], "machines": [
                  {"machine": "attic", "percent": 100, "off": true}, {"machine": "shed", "percent": 100, "off": true}]}]}""";
        String table = CopiesText.table(
                OrderCodec.read(Reply.Status.class, JsonMapper.shared().readTree(status)),
                false,
                new TerminalSize(24, 80));
        assertTrue(table.contains("attic (other version), shed (off)"), table);
    }

    @Test
    void aProgramGetsTheBaseUrlThatWorksWithoutFurtherSteps() {
        String lasting = "http://shoal-3fa91c.local:8080";
        String own = forPrograms(lasting, "https://shoal-3fa91c.local:8443", "AB:CD");
        assertTrue(own.startsWith("Base URL  " + lasting + "/v1\n"), own);
        assertTrue(own.contains("  http://192.168.1.10:8080/v1\n") && own.contains("SSL_CERT_FILE"), own);
        String trusted = forPrograms(lasting, "https://llm.example", null);
        assertTrue(trusted.startsWith("Base URL  https://llm.example/v1\n"), trusted);
        assertFalse(trusted.contains("SSL_CERT_FILE") || trusted.contains("goes on working"), trusted);
        assertTrue(forPrograms(null, null, null).startsWith("Base URL  http://192.168.1.10:8080/v1\n"));
    }

    private static String forPrograms(String lasting, String secure, String fingerprint) {
        var app = new Reply.Person("App", false, 0);
        return PeopleText.forPrograms(new Reply.AddedPerson(
                app, "key", null, "http://192.168.1.10:8080", lasting, secure, fingerprint, false, null));
    }
}
