package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.virtio.scsi.ScsiDevice;

/** Checks that a Linux guest detects the CD drive and reads the whole disc correctly. */
final class CdCheck implements DeviceCheck {
    private static final int DISC_BYTES = 3 << 20;

    static final String COMMANDS =
            """
            load virtio_scsi
            load sr_mod
            n=0
            while [ $n -lt 40 ] && [ ! -b /dev/sr0 ]; do
              n=$((n + 1))
              sleep 0.1
            done
            echo "cd blocks: $(cat /sys/block/sr0/size) of 512 bytes"
            echo "cd read: $(md5sum < /dev/sr0)"
            """;

    private final MemoryDisk disc = new MemoryDisk(DISC_BYTES);

    CdCheck() {
        disc.fillAtRandom(7);
    }

    @Override
    public DevicePart part() {
        return new DevicePart("cd", new ScsiDevice(disc, "disc"));
    }

    @Override
    public void check(LabGuest guest) {
        LabContext.check(
                guest.awaitLine("cd blocks: ").equals("cd blocks: " + DISC_BYTES / 512 + " of 512 bytes"),
                "the guest reports a wrong size for the CD");
        LabContext.check(
                guest.awaitLine("cd read: ").split(" ")[2].equals(disc.md5(0, DISC_BYTES)),
                "the data that the guest read differs from the CD image");
    }
}
