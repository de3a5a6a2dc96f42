package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.CdLoader;
import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.hypervisor.boot.BootCatalog;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.BootSpec.Protocol;
import dev.stardust.hypervisor.boot.IsoImage;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;

/**
 * Boots a CD through SeaBIOS and the CD's own boot loader. The default menu entry must boot without input, and the
 * second entry when it is selected on the console.
 *
 * @param typed whether a second boot selects the second entry at the ISOLINUX prompt
 */
record IsoBiosCase(String name, CdLoader loader, boolean typed) implements LinuxCase {
    private static final String PROMPT = "boot:";
    private static final String KEYS = "two\r";

    @Override
    public Optional<CdLoader> cd() {
        return Optional.of(loader);
    }

    @Override
    public boolean needsBios() {
        return true;
    }

    @Override
    public Duration limit() {
        return Duration.ofMinutes(4); // for two boots; GRUB reads the kernel synchronously, 16 KiB at a time
    }

    @Override
    public String guestCommands() {
        return CdGuest.COMMANDS;
    }

    @Override
    public void run(LabContext lab) throws IOException {
        try (IsoImage image = IsoImage.open(lab.cd())) {
            BootCatalog.checkForBios(image);
        }
        LabGuest one = build(lab, "one", null);
        one.resume();
        CdGuest.check(lab, one, "one");
        if (typed) {
            typeTwo(lab);
        }
    }

    private static void typeTwo(LabContext lab) throws IOException {
        Path socket = lab.directory().resolve("console.sock");
        LabGuest two = build(lab, "two", socket);
        try (BiosScreen screen = BiosScreen.attach(socket)) {
            two.resume();
            two.awaitThat("the prompt '" + PROMPT + "'", () -> screen.shows(PROMPT));
            screen.type(KEYS);
            CdGuest.check(lab, two, "two");
        }
    }

    private static LabGuest build(LabContext lab, String name, Path console) throws IOException {
        BootSpec boot = new BootSpec(lab.files().bios(), null, "", Protocol.BIOS);
        return lab.build(LinuxGuest.empty(lab, name).withBoot(boot).withConsole(console), CdGuest.drive(lab));
    }
}
