package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.QemuGuest.shell;
import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.spec.DeploymentSpec;
import java.io.IOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.commons.compress.archivers.cpio.CpioArchiveEntry;
import org.apache.commons.compress.archivers.cpio.CpioArchiveOutputStream;
import org.apache.commons.compress.archivers.cpio.CpioConstants;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Checks the order of the boot's steps with the options {@code lazyInit} and {@code parallel}. */
@Tag("linux-portable")
@Tag("soak")
@Timeout(180)
class QuickBootTest {
    private static final long DISK_BYTES = 256 << 20;

    @TempDir
    Path work;

    private LabLinux linux;
    private Path root;
    private Path initrd;

    @BeforeEach
    void prepare() throws IOException {
        linux = LabLinux.prepare(LabCache.ofUser());
        root = work.resolve("root");
        initrd = work.resolve("initrd");
        Initramfs.own(linux.modules().directory(), false, initrd);
    }

    private QemuGuest boot(String option) throws Exception {
        String switches = DeploymentSpec.parse(
                        "d.yaml", "{name: d, vms: [{name: a, image: x, fastBoot: {" + option + ": true}}]}")
                .vms()
                .get(0)
                .boot()
                .args();
        return QemuGuest.start(
                work,
                linux.vmlinux(),
                initrd,
                root,
                "stardust.root=/dev/vda stardust.grow stardust.id=" + "a".repeat(32) + " " + switches);
    }

    @Test
    void lazyInitStartsTheCommandBeforeTheRootGrows() throws Exception {
        GuestDisk.make(linux, work, root);
        try (RandomAccessFile disk = new RandomAccessFile(root.toFile(), "rw")) {
            disk.setLength(DISK_BYTES);
        }
        try (QemuGuest guest = boot("lazyInit");
                GuestAgent agent = guest.connect()) {
            assertTrue(await(agent.metrics()).get("disk_total_bytes") < DISK_BYTES / 2);
            await(agent.startWorkload(GuestCommand.of("sleep", "1000"), Map.of()));
            eventually(() -> assertTrue(await(agent.metrics()).get("disk_total_bytes") >= DISK_BYTES / 2));
            assertEquals("", shell(agent, "until [ -e /sys/module/overlay ]; do sleep 0.2; done"));
        }
    }

    /**
     * The files of two drivers are FIFOs, so loading them blocks until the image's ssh-keygen opens them alternately.
     * The boot finishes only if both drivers and the setup of the root run concurrently.
     */
    @Test
    void parallelLoadsDriversConcurrentlyWithEachOtherAndWithTheSetup() throws Exception {
        GuestDisk.make(
                linux,
                work,
                root,
                "cd $(dirname /proc/1/fd/*/table); for i in 1 2 3 4; do true >$i-gate; done; echo opened >/gates");
        Matcher table = Pattern.compile("modules/table\0+([^\0]*\n)")
                .matcher(Files.readString(initrd, StandardCharsets.ISO_8859_1));
        assertTrue(table.find());
        try (OutputStream out = Files.newOutputStream(initrd, StandardOpenOption.APPEND);
                CpioArchiveOutputStream cpio = new CpioArchiveOutputStream(out)) {
            add(
                    cpio,
                    "table",
                    CpioConstants.C_ISREG,
                    table.group(1) + "virtio:* 1-gate 3-gate\nvirtio:* 2-gate 4-gate\n");
            for (int i = 1; i <= 4; i++) {
                add(cpio, i + "-gate", CpioConstants.C_ISFIFO, "");
            }
        }
        try (QemuGuest guest = boot("parallel");
                GuestAgent agent = guest.connect()) {
            assertEquals("opened\neth0\nlo\n", shell(agent, "cat /gates; ls /sys/class/net"));
        }
    }

    private static void add(CpioArchiveOutputStream cpio, String name, int type, String content) throws IOException {
        CpioArchiveEntry entry = new CpioArchiveEntry("modules/" + name, content.length());
        entry.setMode(type | CpioConstants.C_IRUSR);
        cpio.putArchiveEntry(entry);
        cpio.write(content.getBytes(StandardCharsets.US_ASCII));
        cpio.closeArchiveEntry();
    }
}
