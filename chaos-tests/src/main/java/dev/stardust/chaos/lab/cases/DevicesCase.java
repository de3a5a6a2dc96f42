package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.hypervisor.machine.DevicePart;
import java.io.IOException;
import java.util.List;

/** Boots one Linux guest and tests its virtio devices one after another. */
final class DevicesCase implements LinuxCase {
    @Override
    public String name() {
        return "devices";
    }

    @Override
    public String guestCommands() {
        return "load virtio_mmio\n"
                + DisksCheck.COMMANDS
                + RngCheck.COMMANDS
                + CdCheck.COMMANDS
                + VsockCheck.COMMANDS
                + DirectoryCheck.COMMANDS
                + BalloonCheck.COMMANDS;
    }

    @Override
    public void run(LabContext lab) throws IOException {
        DisksCheck disks = new DisksCheck();
        try (VsockCheck vsock = new VsockCheck(lab);
                DirectoryCheck directory = new DirectoryCheck(lab)) {
            List<DeviceCheck> works = List.of(new RngCheck(), new CdCheck(), vsock, directory, new BalloonCheck(lab));
            List<DevicePart> parts = works.stream().map(DeviceCheck::part).toList();
            LabGuest guest =
                    lab.start(LinuxGuest.spec(lab, "linux").withDisks(DisksCheck.specs()), parts, disks.disks());
            disks.check(guest);
            for (DeviceCheck work : works) {
                work.check(guest);
            }
            String end = guest.awaitEnd().reason();
            LabContext.check(
                    end.equals("guest powered off"),
                    "the guest did not power off, but stopped for another reason: " + end);
        }
    }
}
