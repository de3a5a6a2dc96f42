package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.CdLoader;
import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.BootSpec.Protocol;
import dev.stardust.hypervisor.boot.IsoBootConfig;
import dev.stardust.hypervisor.boot.IsoImage;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Checks direct kernel boot from a CD: Stardust must find both menu entries in the boot loader's configuration, and
 * boot them without running the loader.
 *
 * @param started the entries to boot
 */
record IsoFastCase(String name, CdLoader loader, List<String> started) implements LinuxCase {
    @Override
    public Optional<CdLoader> cd() {
        return Optional.of(loader);
    }

    @Override
    public Duration limit() {
        return Duration.ofMinutes(2); // for two boots
    }

    @Override
    public String guestCommands() {
        return CdGuest.COMMANDS;
    }

    @Override
    public void run(LabContext lab) throws IOException {
        try (IsoImage image = IsoImage.open(lab.cd())) {
            IsoBootConfig config = IsoBootConfig.find(image);
            LabContext.check(
                    config.entries().size() == 2, "expected two boot menu entries, but found " + config.entries());
            LabContext.check(
                    config.choose(null).equals(config.choose("one")), "the default boot menu entry is not 'one'");
            for (String entry : started) {
                boot(lab, image, config, entry);
            }
        }
    }

    private static void boot(LabContext lab, IsoImage image, IsoBootConfig config, String entry) throws IOException {
        IsoBootConfig.Extracted files = config.extract(
                image,
                config.choose(entry),
                Files.createDirectory(lab.directory().resolve(entry)));
        BootSpec boot = new BootSpec(files.kernel(), files.initrd(), files.commandLine(), Protocol.LINUX);
        LabGuest guest = lab.start(LinuxGuest.empty(lab, entry + "-guest").withBoot(boot), CdGuest.drive(lab));
        CdGuest.check(lab, guest, entry);
    }
}
