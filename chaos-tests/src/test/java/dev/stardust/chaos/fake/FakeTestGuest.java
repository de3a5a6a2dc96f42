package dev.stardust.chaos.fake;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.SplittableRandom;

/** Plays the built-in test guest: it takes the same options, verifies its memory and its disk, and prints heartbeats. */
final class FakeTestGuest implements FakeVm.Guest {
    private static final int PAGE = 4096;
    private static final int PAGES_PER_MIB = 256;
    private static final int FLUSH_EVERY = 64;
    private static final int READ_BYTES = 64 << 10;

    private final FakeVm vm;
    private final NativeBuffer buffer = new NativeBuffer(READ_BYTES);
    private GuestState state;
    private BlockBackend disk;
    private boolean verified;

    FakeTestGuest(FakeVm vm) {
        this.vm = vm;
    }

    @Override
    public void step(GuestState current) throws IOException {
        state = current;
        disk = vm.disks().values().stream().findFirst().orElse(null);
        if (state.readyMs < 0) {
            boot();
        } else if (!verified) {
            verifyRestored();
        }
        verified = true;
        long ranMs = state.timeMs - state.readyMs;
        while (workingSet() > 0 && state.pagesWritten < ranMs * state.option("rate_mibs", 1) * PAGES_PER_MIB / 1000) {
            long page = state.pagesWritten % workingSet();
            verifyPage(page);
            state.pagesWritten++;
            vm.memory().write(page * PAGE, expectedPage(page));
        }
        if (ranMs - state.heartbeatMs >= state.option("hb_ms", 1000)) {
            state.heartbeatMs = ranMs;
            vm.print("hb n=" + ++state.heartbeats + " t_ms=" + state.timeMs + " errors=" + state.errors + " disk_wrote="
                    + state.blocksWritten + " disk_checked=" + state.blocksWritten + "\n");
        }
        while (disk != null && state.blocksWritten < ranMs * state.option("disk_kibs", 0) / 4000) {
            writeBlock();
        }
        if (state.option("run_s", 0) > 0 && ranMs >= state.option("run_s", 0) * 1000) {
            vm.print("bye errors=" + state.errors + "\n");
            vm.exit(Phase.ENDED, MachineStatus.RESET);
        }
    }

    private void boot() throws IOException {
        String digest = disk != null && state.option("disk_read", 1) == 1
                ? "disk sha256=" + hashDisk() + " bytes=" + disk.sizeBytes() + "\n"
                : "";
        for (long page = 0; page < pages(); page++) {
            vm.memory().write(page * PAGE, expectedPage(page));
        }
        vm.print("stardust test guest: memory=" + (vm.memory().sizeBytes() >> 20) + "MiB\n" + digest + "ready\n");
        state.readyMs = state.timeMs;
    }

    private String hashDisk() throws IOException {
        try {
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            for (long at = 0; at < disk.sizeBytes(); at += READ_BYTES) {
                int length = (int) Math.min(READ_BYTES, disk.sizeBytes() - at);
                disk.read(at, buffer.address(), length);
                digest.update(buffer.buffer().slice(0, length));
            }
            return HexFormat.of().formatHex(digest.digest());
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Unlike the real guest, this checks everything before the next heartbeat. */
    private void verifyRestored() throws IOException {
        for (long page = 0; page < pages(); page++) {
            verifyPage(page);
        }
        // An interrupted write may have replaced the oldest block already.
        for (long n = state.blocksWritten - 1; n >= 0 && n > state.blocksWritten - blocks(); n--) {
            verifyBlock(n);
        }
    }

    private long workingSet() {
        return state.option("ws_mib", 1) * PAGES_PER_MIB;
    }

    private long pages() {
        return workingSet() + state.option("fill_mib", 0) * PAGES_PER_MIB;
    }

    private byte[] expectedPage(long page) {
        return pattern(page, page < workingSet() ? (state.pagesWritten + workingSet() - 1 - page) / workingSet() : 0);
    }

    private void verifyPage(long page) {
        byte[] found = new byte[PAGE];
        vm.memory().read(page * PAGE, found);
        if (!Arrays.equals(found, expectedPage(page))) {
            report("memory page=" + page);
        }
    }

    private long blocks() {
        return Math.min(disk.sizeBytes() / PAGE, state.option("disk_ws_mib", 4) * PAGES_PER_MIB);
    }

    private long offsetOf(long write) {
        return (disk.sizeBytes() / PAGE - 1 - write % blocks()) * PAGE;
    }

    private void writeBlock() throws IOException {
        long write = state.blocksWritten;
        if (write > 0 && write % FLUSH_EVERY == 0) {
            disk.flush();
        }
        buffer.buffer().put(0, pattern(-1, write));
        disk.write(offsetOf(write), buffer.address(), PAGE);
        verifyBlock(write);
        state.blocksWritten++;
    }

    private void verifyBlock(long write) throws IOException {
        disk.read(offsetOf(write), buffer.address(), PAGE);
        if (!buffer.buffer().slice(0, PAGE).equals(ByteBuffer.wrap(pattern(-1, write)))) {
            report("disk at=" + offsetOf(write));
        }
    }

    private void report(String error) {
        state.errors++;
        vm.print("error " + error + "\n");
    }

    private byte[] pattern(long index, long version) {
        SplittableRandom random = new SplittableRandom((state.option("seed", 1) << 48) + (version << 24) + index);
        ByteBuffer page = ByteBuffer.allocate(PAGE);
        for (long words = PAGE / Long.BYTES * state.option("random_pct", 50) / 100; words > 0; words--) {
            page.putLong(random.nextLong());
        }
        return page.array();
    }
}
