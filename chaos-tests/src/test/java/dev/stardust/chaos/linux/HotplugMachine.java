package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.lab.BusyboxInitrd;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.Hotplug;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.qemu.QemuHost;
import dev.stardust.vm.worker.qemu.QemuMachine;
import dev.stardust.vm.worker.qemu.QemuSpec;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.agrona.concurrent.UnsafeBuffer;
import org.awaitility.core.ConditionTimeoutException;

/** A {@link QemuMachine} with a shell on its console. It has no agent, so tests see how Linux alone reacts. */
final class HotplugMachine implements AutoCloseable {
    static final int BOOT_MIB = 192;
    private static final String PROMPT = "#done";

    final QemuMachine machine;
    final Hotplug<QemuPart> hotplug;
    final Path directory;

    private HotplugMachine(Path work, Config config, BootSpec boot, Path base) throws IOException {
        directory = Files.createTempDirectory(work, "vm");
        MachineSpec spec = MachineSpec.of("vm", BOOT_MIB, directory.resolve("serial.log"))
                .withConsole(directory.resolve("console.sock"))
                .withLayout(config.layout)
                .withBoot(boot)
                .withBase(base)
                .withDisks(List.copyOf(config.disks.keySet()));
        machine = QemuMachine.create(
                new QemuSpec(spec, directory, config.parts, null, null),
                List.copyOf(config.disks.values()),
                status -> {},
                new QemuHost(Accelerator.TCG, Blake3::hashPages, null, pid -> {}, false));
        hotplug = machine.hotplug();
    }

    /** The hardware that a test has asked for so far. */
    static final class Config {
        MachineLayout layout = new MachineLayout(8, List.of(0), 512, List.of(0), Map.of());
        final Map<MachineSpec.Disk, BlockBackend> disks = new LinkedHashMap<>();
        final List<QemuPart> parts = new ArrayList<>();

        int slot(String device) {
            layout = layout.withDevice(device);
            return layout.slots().get(device);
        }
    }

    static HotplugMachine boot(Path work, Config config) throws IOException {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        Path initrd = work.resolve("initrd");
        BusyboxInitrd.write(
                linux, initrd, "stty -echo; while echo '" + PROMPT + "'; read -r line; do eval \"$line\"; done");
        String arguments = "console=ttyS0 quiet loglevel=1 panic=-1 swiotlb=noforce memhp_default_state=online_movable"
                + " noreplace-smp cryptomgr.notests mitigations=off no_timer_check"
                + (config.layout.sockets() > 1 ? " " + QemuGuest.ALLOW_CPU_GAPS : "");
        HotplugMachine vm = new HotplugMachine(
                work, config, new BootSpec(linux.vmlinux(), initrd, arguments, BootSpec.Protocol.AUTO), null);
        vm.machine.resume().toCompletableFuture().join();
        vm.awaitPrompt(0);
        return vm;
    }

    /** Moves the guest to a new QEMU. A clone maps a file with the guest's memory; otherwise the memory is copied. */
    HotplugMachine restored(Config config, boolean clone) throws IOException {
        return save().restore(directory.getParent(), config, clone);
    }

    /** Saves the guest and stops its QEMU. */
    Saved save() throws IOException {
        MachineState state = machine.pauseAndSave(() -> {}, () -> {});
        Path base = directory.resolve("base.mem");
        GuestMemory memory = machine.memory();
        byte[] zeros = new byte[1 << 20];
        byte[] block = new byte[zeros.length];
        try (RandomAccessFile file = new RandomAccessFile(base.toFile(), "rw");
                RandomAccessFile shared = memory.path() == null ? null : new RandomAccessFile(memory.path(), "r")) {
            file.setLength(memory.sizeBytes());
            for (long at = 0; at < memory.sizeBytes(); at += block.length) {
                if (shared == null) {
                    new UnsafeBuffer(memory.address() + at, block.length).getBytes(0, block);
                } else {
                    shared.readFully(block); // Unlike the mapping, this does not allocate holes.
                }
                if (!Arrays.equals(block, zeros)) {
                    file.seek(at);
                    file.write(block);
                }
            }
        }
        close();
        return new Saved(state, base);
    }

    record Saved(MachineState state, Path base) {
        HotplugMachine restore(Path work, Config config, boolean clone) throws IOException {
            HotplugMachine next = new HotplugMachine(work, config, null, base);
            if (!clone) {
                var unused = next.machine.memory();
            }
            next.machine.restoreAndResume(state);
            return next;
        }
    }

    /** Runs one line in the guest's shell, and returns its output. */
    String shell(String line) throws IOException {
        int start = log().length();
        try (SocketChannel console =
                SocketChannel.open(UnixDomainSocketAddress.of(directory.resolve("console.sock")))) {
            console.write(StandardCharsets.US_ASCII.encode(line + "\n"));
            awaitPrompt(start);
        }
        return log().substring(start).replace(PROMPT, "").replace("\r", "").strip();
    }

    /** Repeats a command in the guest until it succeeds. */
    void await(String command) throws IOException {
        shell("until { " + command + "; } 2>/dev/null; do sleep 0.5; done");
    }

    private void awaitPrompt(int start) {
        try {
            eventually("the guest's shell responds", () -> {
                assertEquals(Phase.RUNNING, machine.statusNow().phase(), () -> machine.statusNow() + log());
                return log().indexOf(PROMPT, start) >= 0;
            });
        } catch (ConditionTimeoutException e) {
            throw new AssertionError(e.getMessage() + "; its console:\n" + log(), e);
        }
    }

    private String log() {
        try {
            return Files.readString(directory.resolve("serial.log"), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        machine.destroy().toCompletableFuture().join();
    }

    /** A disk in memory that can grow to 4 MiB. */
    static final class GrowingDisk implements BlockBackend {
        final UnsafeBuffer bytes = new UnsafeBuffer(new byte[4 << 20]);
        volatile long size = 1 << 20;

        @Override
        public long sizeBytes() {
            return size;
        }

        @Override
        public void read(long offset, long address, int length) {
            new UnsafeBuffer(address, length).putBytes(0, bytes, (int) offset, length);
        }

        @Override
        public void write(long offset, long address, int length) {
            bytes.putBytes((int) offset, new UnsafeBuffer(address, length), 0, length);
        }

        @Override
        public void writeZeroes(long offset, long length) {
            bytes.setMemory((int) offset, (int) length, (byte) 0);
        }

        @Override
        public void flush() {}

        @Override
        public void close() {}
    }
}
