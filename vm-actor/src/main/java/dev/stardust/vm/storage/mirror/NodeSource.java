package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DiskCopy;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorSource;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedChannelException;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The source of a disk that no VM writes to. It only reads the disk, so VMs may read it too. */
final class NodeSource implements SourceChannel {
    private static final Logger LOG = LoggerFactory.getLogger(NodeSource.class);
    private static final long CLOSE_MS = 60_000;

    private final MachineDisk disk;
    private final DiskCopy copy;
    private final MirrorSource source;
    private final Lane lane = Background.shared().lane("mirror-source");

    /** The responses to the primary's requests, whose number it limits. An empty element ends them. */
    private final BlockingQueue<Optional<MirrorMessage>> responses = new LinkedBlockingQueue<>();

    private final MirrorSource.Link link = new MirrorSource.Link() {
        @Override
        public void send(MirrorMessage message) {
            responses.add(Optional.of(message));
        }

        @Override
        public void close() {
            responses.add(Optional.empty());
        }
    };

    private volatile IOException failure;

    NodeSource(CopyFiles files, CopyPaths paths) throws IOException {
        disk = files.open(paths, MachineDisk.Use.READ);
        DiskCopy opened = null;
        try {
            opened = new DiskCopy(paths, disk);
            source = new MirrorSource(opened);
            source.attach(link);
        } catch (IOException | RuntimeException e) {
            closeFiles(opened);
            throw e;
        }
        copy = opened;
    }

    @Override
    public MirrorMessage receive() throws IOException {
        try {
            return responses.take().orElseThrow(() -> failure == null ? new ClosedChannelException() : failure);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
    }

    @Override
    public void send(MirrorMessage message) {
        lane.offer(() -> {
            try {
                source.handle(link, message);
            } catch (IOException e) {
                failure = e;
                source.detach(link);
            }
        });
    }

    /** Returns once the disk is closed. */
    @Override
    public synchronized void close() {
        if (!lane.isShutdown()) {
            source.detach(link);
            lane.shutdownAndWait(CLOSE_MS);
            closeFiles(copy);
        }
    }

    private void closeFiles(DiskCopy opened) {
        try (opened) {
            disk.close();
        } catch (IOException e) {
            LOG.warn("cannot close the copy of a replicated disk: {}", e.getMessage());
        }
    }
}
