package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Path;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.gpu.GgmlInstaller;
import shoal.verticles.gpu.GgmlUpgrade;
import shoal.verticles.gpu.GpuState;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.SavedSettings;
import shoal.verticles.order.Order;

/** Offers in a terminal to install ggml for a GPU that is idle without it. */
public record GpuOffer(Environment environment, Path store) {
    /** The settings that the machine of this store would start with. */
    public Profile.Compute savedSettings() throws IOException {
        SavedSettings saved = SavedSettings.read(store);
        return MachineSettings.read(
                        environment,
                        store,
                        "",
                        "",
                        reader -> new EnvironmentSettings(environment.variables()).applyAround(saved, reader))
                .profile()
                .compute();
    }

    public boolean isDue() {
        return environment.isInteractive() && !GgmlInstaller.wasOffered(store);
    }

    /** Asks on the way of another command, which goes on with the CPU whatever happens here. Returns whether ggml is installed now. */
    public boolean makeOnce(Profile.Compute compute) throws InterruptedException {
        if (!isDue()
                || !(GpuState.lackingGgml(environment.variables(), compute).orElse(null) instanceof GpuState gpu)) {
            return false;
        }
        try {
            return make(gpu, false);
        } catch (IOException failed) {
            Terminal.printWrapped(environment, ErrorLine.of(failed));
            return false;
        }
    }

    /** Returns whether the user has agreed. @throws IOException if ggml cannot be installed */
    public boolean make(GpuState gpu, boolean isAgreed) throws IOException, InterruptedException {
        Terminal.printWrapped(environment, gpu.text());
        if (!(GgmlInstaller.find(environment).orElse(null) instanceof GgmlInstaller installer)) {
            GgmlInstaller.noteOffered(store);
            throw new IOException("No package manager here has ggml. " + GgmlInstaller.remedy(environment));
        }
        if (!install(installer, "Install ggml with that?", isAgreed)) {
            return false;
        }
        try {
            offerCuda(isAgreed);
        } catch (IOException failed) { // The GPU still has Vulkan.
            Terminal.printWrapped(environment, "CUDA is left out. " + ErrorLine.of(failed));
        }
        return true;
    }

    /** It is a question of its own, because of its size. Returns whether CUDA is installed now. */
    public boolean offerCuda(boolean isAgreed) throws IOException, InterruptedException {
        if (!(GgmlInstaller.findCuda(environment).orElse(null) instanceof GgmlInstaller installer)) {
            return false;
        }
        Terminal.printWrapped(
                environment,
                "NVIDIA's cards are often faster with CUDA, whose libraries take gigabytes."
                        + " Shoal tries both CUDA and Vulkan, and uses the faster.");
        if (!isAgreed && !environment.isInteractive()) {
            environment.println("To install it: shoal gpu --yes");
            return false;
        }
        return install(installer, "Install CUDA too?", isAgreed);
    }

    /** Offers a newer ggml if the present one is too old for some models. Returns false if it is not. */
    public boolean offerUpgrade(boolean isAgreed) throws IOException, InterruptedException {
        if (!(GgmlUpgrade.find(environment).orElse(null) instanceof GgmlUpgrade upgrade)) {
            return false;
        }
        Terminal.printWrapped(environment, "This machine has a GPU. " + upgrade.text());
        if (upgrade.installer() instanceof GgmlInstaller installer
                && install(installer, "Install a newer one with that?", isAgreed)) {
            // A process cannot load a second ggml.
            Terminal.printWrapped(
                    environment,
                    GgmlUpgrade.find(environment).isEmpty()
                            ? "Shoal uses it from its next start: shoal restart"
                            : "That one is too old as well, or does not work here. Homebrew (brew.sh) has the newest.");
        }
        return true;
    }

    private boolean install(GgmlInstaller installer, String question, boolean isAgreed)
            throws IOException, InterruptedException {
        installer.commands().forEach(command -> Terminal.printWrapped(environment, "  " + command));
        if (!isAgreed && !environment.isInteractive()) {
            throw new IOException("there is no terminal to ask on. shoal gpu --yes agrees to these commands.");
        }
        boolean installs = isAgreed || Terminal.confirms(environment, question);
        GgmlInstaller.noteOffered(store);
        if (!installs) {
            environment.println("Shoal will not ask again. To install it later: shoal gpu");
            return false;
        }
        installer.install(true);
        environment.println("ggml is installed.");
        return true;
    }

    /** Has the running machine try its GPU, and tells the result.  */
    public void tryNow(MachineStore machine) {
        try (AdminClient orders = machine.orders();
                var display = new ProgressDisplay(environment)) {
            display.show("trying the GPU, which can take some minutes");
            String result = orders.give(new Order.TryGpu()).text();
            display.show("");
            Terminal.printWrapped(environment, result);
        } catch (IOException refused) {
            Terminal.printWrapped(
                    environment, "The running Shoal has not tried the GPU. shoal restart makes it do so.");
        }
    }
}
