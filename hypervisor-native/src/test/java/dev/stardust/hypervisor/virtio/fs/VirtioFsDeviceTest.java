package dev.stardust.hypervisor.virtio.fs;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.QueueWorker;
import dev.stardust.hypervisor.virtio.TestGuest;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests a host directory that a real virtiofsd serves. The test acts as the guest and sends FUSE requests. */
@Timeout(60)
class VirtioFsDeviceTest {
    private static final long RAM_BYTES = 4 << 20;
    private static final long QUESTION = 0x1_0000;
    private static final long ANSWER = 0x2_0000;
    private static final int ANSWER_BYTES = 0x1_0000;
    private static final int HEADER_BYTES = 40;
    private static final int ANSWER_HEADER_BYTES = 16;

    private static final int LOOKUP = 1;
    private static final int OPEN = 14;
    private static final int READ = 15;
    private static final int INIT = 26;

    @TempDir
    Path directory;

    /** Starts virtiofsd as a user that is root only within a user namespace. */
    private Process serve() throws IOException, InterruptedException {
        Path program = Stream.of("/usr/lib/qemu/virtiofsd", "/usr/libexec/virtiofsd")
                .map(Path::of)
                .filter(Files::isExecutable)
                .findFirst()
                .orElseThrow(() -> new AssertionError("install virtiofsd, or on Debian 12 qemu-system-common"));
        Files.createDirectory(directory.resolve("shared"));
        String script = "mount -t tmpfs tmpfs /run && exec " + program + " -f --rlimit-nofile=0 --socket-path="
                + directory + "/sock -o source=" + directory + "/shared -o sandbox=namespace";
        Process process = new ProcessBuilder("unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("log").toFile())
                .start();
        eventually("the server listens", () -> {
            assertTrue(process.isAlive(), this::log);
            return ListeningSockets.has(directory.resolve("sock"));
        });
        return process;
    }

    private String log() {
        try {
            return Files.readString(directory.resolve("log"));
        } catch (IOException e) {
            return e.toString();
        }
    }

    /** A guest's file system request and the location of its reply in guest memory. */
    private static final class Driver {
        private final TestGuest guest;
        private final GuestMemory memory;
        private int asked;

        Driver(TestGuest guest, GuestMemory memory) {
            this.guest = guest;
            this.memory = memory;
        }

        private int ask(int operation, long node, byte[] body) throws InterruptedException {
            memory.putU32(QUESTION, HEADER_BYTES + body.length);
            memory.putU32(QUESTION + 4, operation);
            memory.putU64(QUESTION + 8, ++asked);
            memory.putU64(QUESTION + 16, node);
            for (int at = 24; at < HEADER_BYTES; at += 4) {
                memory.putU32(QUESTION + at, 0);
            }
            for (int i = 0; i < body.length; i++) {
                memory.putU8(QUESTION + HEADER_BYTES + i, body[i]);
            }
            guest.descriptor(1, 0, QUESTION, HEADER_BYTES, TestGuest.NEXT, 1);
            guest.descriptor(1, 1, QUESTION + HEADER_BYTES, body.length, TestGuest.NEXT, 2);
            guest.descriptor(1, 2, ANSWER, ANSWER_HEADER_BYTES, TestGuest.WRITE | TestGuest.NEXT, 3);
            guest.descriptor(1, 3, ANSWER + ANSWER_HEADER_BYTES, ANSWER_BYTES, TestGuest.WRITE, 0);
            guest.offer(1, 0);
            guest.notifyDevice(1);
            guest.awaitUsed(1, asked);
            assertEquals(asked, memory.getU64(ANSWER + 8));
            return (int) memory.getU32(ANSWER + 4);
        }

        private byte[] bytes(int... words) {
            byte[] all = new byte[words.length * 4];
            for (int i = 0; i < all.length; i++) {
                all[i] = (byte) (words[i / 4] >>> (8 * (i % 4)));
            }
            return all;
        }

        void begin() throws InterruptedException {
            assertEquals(0, ask(INIT, 0, bytes(7, 31, 0, 0)));
        }

        int find(String name) throws InterruptedException {
            return ask(LOOKUP, 1, (name + "\0").getBytes(StandardCharsets.UTF_8));
        }

        /** Looks up an existing file and reads it. */
        String read(String name) throws InterruptedException {
            assertEquals(0, find(name));
            long node = memory.getU64(ANSWER + ANSWER_HEADER_BYTES);
            assertEquals(0, ask(OPEN, node, bytes(0, 0)));
            int file = (int) memory.getU64(ANSWER + ANSWER_HEADER_BYTES);
            assertEquals(0, ask(READ, node, bytes(file, 0, 0, 0, 4096, 0, 0, 0, 0, 0)));
            StringBuilder text = new StringBuilder();
            for (long i = ANSWER_HEADER_BYTES; i < memory.getU32(ANSWER); i++) {
                text.append((char) memory.getU8(ANSWER + i));
            }
            return text.toString();
        }
    }

    @Test
    void guestReadsHostFileAndDeviceFaultsWhenBackendExits() throws Exception {
        Process program = serve();
        try (GuestMemory memory = GuestMemory.create(RAM_BYTES);
                VirtioFsDevice device =
                        VirtioFsDevice.connect("data", directory.resolve("sock").toString());
                TestGuest guest = new TestGuest(device, memory);
                QueueWorker worker = new QueueWorker("test-folder")) {
            assertEquals(26, guest.readRegister(8));
            assertEquals("data", tag(guest));
            assertEquals(1, guest.transport().read(0x100 + 36, 4));
            worker.attach(guest.transport());
            guest.start();
            Driver driver = new Driver(guest, memory);
            driver.begin();
            assertEquals(-2, driver.find("file"), "ENOENT");
            Files.writeString(directory.resolve("shared/file"), "of the host");
            assertEquals("of the host", driver.read("file"));
            assertTrue(guest.interrupt().drain());
            assertThrows(IllegalStateException.class, device::save);

            // Restart the driver, as after a reboot.
            guest.writeRegister(0x70, 0);
            assertTrue(program.isAlive(), this::log);
            guest.start();
            assertEquals(List.of(), guest.faults());

            program.destroyForcibly().waitFor();
            eventually(() -> assertFalse(guest.faults().isEmpty()));
            assertTrue(
                    guest.faults().get(0).contains("the process that serves the host directory failed"),
                    guest.faults()::toString);
            worker.detach(guest.transport());
        } finally {
            program.destroyForcibly();
        }
    }

    private static String tag(TestGuest guest) {
        StringBuilder tag = new StringBuilder();
        for (int at = 0x100; guest.transport().read(at, 1) != 0; at++) {
            tag.append((char) guest.transport().read(at, 1));
        }
        return tag.toString();
    }

    @Test
    void backendExitsWithItsMachine() throws Exception {
        Process program = serve();
        try {
            VirtioFsDevice.connect("data", directory.resolve("sock").toString()).close();
            assertTrue(program.waitFor(20, TimeUnit.SECONDS), this::log);
        } finally {
            program.destroyForcibly();
        }
    }
}
