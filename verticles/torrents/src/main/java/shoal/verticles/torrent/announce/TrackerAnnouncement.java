package shoal.verticles.torrent.announce;

import io.vertx.core.AsyncResult;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.net.URI;
import java.util.List;
import java.util.Objects;
import java.util.SplittableRandom;
import shoal.codec.base.Endpoint;
import shoal.core.tracker.AnnounceEvent;
import shoal.core.tracker.AnnounceReply;
import shoal.core.tracker.AnnounceRequest;
import shoal.core.tracker.AnnounceSchedule;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.torrent.spi.Announcement;
import shoal.verticles.torrent.spi.Swarm;

/** Drives the {@link AnnounceSchedule} of one swarm at one tracker. */
final class TrackerAnnouncement implements Announcement {
    private static final int MAX_WANTED = 200;
    private static final long FAREWELL_MILLIS = 1_500;

    private final Vertx vertx;
    private final Swarm swarm;
    private final URI tracker;
    private final TrackerTransport transport;
    private final TrackerNews news;
    private final int key;
    private final StateMachineDriver<AnnounceSchedule.Input, AnnounceSchedule.Effect> schedule;
    private final Promise<Void> ended = Promise.promise();
    private String trackerId = "";
    private String state = "has not answered yet";
    private String lastRemark = "";
    private boolean failing;
    private boolean stopping;

    TrackerAnnouncement(Vertx vertx, Swarm swarm, URI tracker, TrackerTransport transport, TrackerNews news, int key) {
        this.vertx = vertx;
        this.swarm = swarm;
        this.tracker = tracker;
        this.transport = transport;
        this.news = news;
        this.key = key;
        schedule = new StateMachineDriver<>(
                vertx, new AnnounceSchedule(new SplittableRandom()), new AnnounceSchedule.Tick(), this::carryOut);
    }

    /** Returns a future that completes when it has ended. */
    Future<Void> start() {
        schedule.feed(new AnnounceSchedule.Tick());
        return ended.future();
    }

    @Override
    public void completed() {
        schedule.feed(new AnnounceSchedule.Completed());
    }

    @Override
    public void findMore() {
        schedule.feed(new AnnounceSchedule.FindMore());
    }

    @Override
    public String status() {
        return TrackerNews.shown(tracker) + " (" + state + ")";
    }

    @Override
    public Future<Void> stop() {
        if (!stopping) {
            stopping = true;
            long timer = vertx.setTimer(FAREWELL_MILLIS, _ -> end());
            ended.future().onComplete(_ -> vertx.cancelTimer(timer));
            schedule.feed(new AnnounceSchedule.Stop());
        }
        return ended.future();
    }

    private void carryOut(AnnounceSchedule.Effect effect) {
        switch (effect) {
            case AnnounceSchedule.Send(AnnounceEvent event) ->
                transport.announce(tracker, request(event)).onComplete(this::take);
            case AnnounceSchedule.Ended _ -> end();
        }
    }

    private AnnounceRequest request(AnnounceEvent event) {
        Swarm.Progress progress = swarm.progress();
        int wanted = stopping ? 0 : Math.clamp(swarm.room(), 0, MAX_WANTED);
        return new AnnounceRequest(
                swarm.infoHash(),
                swarm.peerId(),
                swarm.port(),
                progress.uploaded(),
                progress.downloaded(),
                progress.left(),
                event,
                wanted,
                key,
                trackerId);
    }

    private void take(AsyncResult<AnnounceReply> result) {
        if (result.failed()) {
            state = TrackerNews.redact(
                    tracker, Objects.requireNonNullElse(result.cause().getMessage(), "the request was interrupted"));
            if (!failing && !stopping) {
                failing = true;
                news.lost(tracker, state);
            }
            schedule.feed(new AnnounceSchedule.Failed(false));
            return;
        }
        settle(true);
        switch (result.result()) {
            case AnnounceReply.Refusal(String reason) -> {
                state = "refuses: " + TrackerNews.redact(tracker, reason);
                remark(reason);
                schedule.feed(new AnnounceSchedule.Failed(true));
            }
            case AnnounceReply.Peers reply -> accept(reply);
        }
    }

    private void accept(AnnounceReply.Peers reply) {
        List<Endpoint> peers = reply.peers();
        state = "named " + peers.size() + (peers.size() == 1 ? " peer" : " peers");
        trackerId = reply.trackerId().isEmpty() ? trackerId : reply.trackerId();
        remark(reply.warning());
        if (!stopping && !peers.isEmpty()) {
            swarm.found(peers);
        }
        schedule.feed(new AnnounceSchedule.Accepted(reply.intervalSeconds(), reply.minIntervalSeconds()));
    }

    private void remark(String words) {
        if (!words.isEmpty() && !words.equals(lastRemark) && !stopping) {
            news.remark(tracker, swarm.name(), TrackerNews.redact(tracker, words));
        }
        lastRemark = words;
    }

    private void settle(boolean answered) {
        if (failing) {
            failing = false;
            news.settled(tracker, answered);
        }
    }

    private void end() {
        schedule.stop();
        settle(false);
        ended.tryComplete();
    }
}
