package dev.stardust.ops.cli.volume;

import dev.stardust.chunk.volume.Volume;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.hypervisor.nbd.NbdExport;
import dev.stardust.hypervisor.nbd.NbdServer;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CountDownLatch;

/** Serves a volume of a local chunk store over NBD (Network Block Device) on a Unix socket. */
final class VolumeServing {
    private VolumeServing() {}

    /**
     * Serves the volume until the process is terminated, then closes it, which makes all writes durable.
     *
     * @param once whether to also stop when the last client disconnects
     */
    static void serve(String name, Volume volume, Path socket, boolean readOnly, boolean once, PrintWriter out)
            throws IOException {
        CountDownLatch over = new CountDownLatch(1);
        Thread serving = Thread.currentThread();
        ShutdownHook hook = null;
        try (VolumeBlockBackend disk = new VolumeBlockBackend(volume);
                NbdServer server = listen(socket, new NbdExport(name, disk, readOnly))) {
            hook = ShutdownHook.add("nbd-stop", () -> stop(serving, over));
            out.printf("%s is served at nbd+unix:///%s?socket=%s%n", name, name, socket);
            out.flush();
            if (once) {
                server.awaitLastClient();
            } else {
                new CountDownLatch(1).await();
            }
        } catch (InterruptedException e) {
            // Interrupted by the shutdown hook, which waits until the volume is closed.
        } finally {
            over.countDown();
        }
        if (hook != null) {
            hook.remove();
        }
    }

    private static NbdServer listen(Path socket, NbdExport export) {
        try {
            return new NbdServer(socket, List.of(export));
        } catch (RuntimeException e) {
            throw new CliException(CliException.REFUSED, e.getMessage());
        }
    }

    /** Interrupts the serving thread and waits for it. */
    private static void stop(Thread serving, CountDownLatch over) {
        serving.interrupt();
        try {
            over.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
