package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.virtio.fs.VirtioFsDevice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/**
 * Checks a host directory shared through virtio-fs: the guest and the host must see each other's writes immediately.
 */
final class DirectoryCheck implements DeviceCheck {
    private static final int ROUNDS = 3;
    private static final long POLL_MS = 20;

    static final String COMMANDS =
            """
            load virtiofs
            mkdir /shared
            mount -t virtiofs data /shared && echo "folder: mounted"
            echo "folder: $(head -c 3000000 /shared/large | md5sum)"
            for i in 1 2 3; do
              echo "$i" > /shared/asked
              while [ "$(cat /shared/answered)" != "$i" ]; do sleep 0.1; done
            done
            echo "folder: the host answered"
            umount /shared
            """;

    private final Path directory;
    private final Path socket;
    private final Process program;

    DirectoryCheck(LabContext lab) throws IOException {
        directory = Files.createDirectory(lab.directory().resolve("shared"));
        socket = lab.directory().resolve("folder.sock");
        Files.write(directory.resolve("large"), new byte[3_000_000]);
        Files.writeString(directory.resolve("answered"), "0\n");
        // Use chroot, because pivot_root does not work on the lab machine's initramfs root.
        program = new ProcessBuilder(
                        "virtiofsd",
                        "-f",
                        "--socket-path=" + socket,
                        "-o",
                        "source=" + directory,
                        "-o",
                        "sandbox=chroot,cache=auto,timeout=0")
                .inheritIO()
                .start();
    }

    @Override
    public DevicePart part() {
        while (!ListeningSockets.has(socket)) {
            LabContext.check(program.isAlive(), "virtiofsd exited before it opened its socket");
            sleep();
        }
        return new DevicePart("folder", VirtioFsDevice.connect("data", socket.toString()));
    }

    private static void sleep() {
        try {
            Thread.sleep(POLL_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void check(LabGuest guest) throws IOException {
        guest.awaitLine("folder: mounted");
        // The MD5 of 3,000,000 zero bytes.
        guest.awaitLine("folder: c9fc2d3dd83ab67a129ac10b09c9ebbb");
        Path asked = directory.resolve("asked");
        for (int i = 1; i <= ROUNDS; i++) {
            while (!Files.exists(asked) || !Files.readString(asked).equals(i + "\n")) {
                sleep();
            }
            Files.writeString(directory.resolve("answered"), i + "\n");
        }
        guest.awaitLine("folder: the host answered");
    }

    /** virtiofsd exits by itself when its VM does. */
    @Override
    public void close() throws IOException {
        try {
            if (!program.waitFor(10, TimeUnit.SECONDS)) {
                program.destroyForcibly();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            program.destroyForcibly();
        }
    }
}
