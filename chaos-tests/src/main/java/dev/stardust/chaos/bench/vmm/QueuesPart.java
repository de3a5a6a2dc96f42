package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.lab.cases.SilentNetwork;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.virtio.QueueWorker;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockDevice;
import dev.stardust.hypervisor.virtio.blk.BlockSettings;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.hypervisor.virtio.net.NetSettings;
import java.io.IOException;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** Measures at the virtqueue how a slow disk scales with the requests in flight, and whether it delays other guests. */
final class QueuesPart {
    private static final long DELAY_NS = TimeUnit.MILLISECONDS.toNanos(5);
    private static final String METHOD =
            "Threads drive the virtqueues in place of guests, and all devices share one queue thread."
                    + " Disks serve 4 KiB reads from memory, and the slow disk adds 5 ms to each. The network card"
                    + " discards its frames. Figures are requests per second, over 2 s after a warm-up of 1 s.";

    private record DelayedDisk(long delayNs) implements BlockBackend {
        @Override
        public long sizeBytes() {
            return 1 << 20;
        }

        @Override
        public void read(long offset, long address, int length) {
            for (long endNs = System.nanoTime() + delayNs; endNs - System.nanoTime() > 0; ) {
                LockSupport.parkNanos(endNs - System.nanoTime());
            }
            NativeBuffer.zero(address, length);
        }

        @Override
        public void write(long offset, long address, int length) throws IOException {
            writeZeroes(offset, length);
        }

        @Override
        public void writeZeroes(long offset, long length) throws IOException {
            throw new IOException("the disk is read-only");
        }

        @Override
        public void flush() {}

        @Override
        public void close() {}
    }

    void measure(Report report) {
        report.add("## Device queues");
        report.add(METHOD);
        NetSettings card = new NetSettings(new byte[] {2, 0, 0, 0, 0, 1}, 1500);
        try (QueueWorker worker = new QueueWorker("virtio-bench");
                RingDriver slow = disk(DELAY_NS, worker);
                RingDriver fast = disk(0, worker);
                RingDriver network = new RingDriver(new NetDevice(new SilentNetwork(), card), worker)) {
            ReportTable depths = new ReportTable("", "1 in flight", "16 in flight", "ratio");
            row(depths, "slow disk", rate(slow, 1), rate(slow, 16));
            row(depths, "fast disk", rate(fast, 1), rate(fast, 16));
            report.add(depths);
            ReportTable neighbours =
                    new ReportTable("1 in flight", "alone", "beside the slow disk with 16 in flight", "ratio");
            row(neighbours, "fast disk", rate(fast, 1), rateBeside(fast, slow));
            row(neighbours, "network card", rate(network, 1), rateBeside(network, slow));
            report.add(neighbours);
        }
    }

    private static RingDriver disk(long delayNs, QueueWorker worker) {
        return new RingDriver(new BlockDevice(new DelayedDisk(delayNs), new BlockSettings("bench", true)), worker);
    }

    private static double rateBeside(RingDriver driver, RingDriver slow) {
        AtomicBoolean done = new AtomicBoolean();
        CompletableFuture<Double> load = CompletableFuture.supplyAsync(
                () -> slow.rate(16, done::get), Background.shared().executor("slow-disk"));
        try {
            return rate(driver, 1);
        } finally {
            done.set(true);
            load.join();
        }
    }

    private static double rate(RingDriver driver, int depth) {
        driver.rate(depth, after(1));
        return driver.rate(depth, after(2));
    }

    private static BooleanSupplier after(int seconds) {
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
        return () -> System.nanoTime() - endNs >= 0;
    }

    private static void row(ReportTable table, String title, double first, double second) {
        table.row(
                title,
                Long.toString(Math.round(first)),
                Long.toString(Math.round(second)),
                String.format(Locale.ROOT, "%.2f", second / first));
    }
}
