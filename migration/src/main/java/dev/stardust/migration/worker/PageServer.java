package dev.stardust.migration.worker;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.stream.FrameHandler;
import dev.stardust.cluster.stream.StreamIdle;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.migration.disk.BlockFrames;
import dev.stardust.migration.page.CompressingSink;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.migration.page.PageRange;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.vm.worker.server.HostedMachine;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.agrona.concurrent.IdleStrategy;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the page requests of a post-copy migration's target from the paused guest's memory, on a thread of its own.
 * It keeps no state, so the target simply opens another session when the link has broken.
 */
final class PageServer {
    private static final Logger LOG = LoggerFactory.getLogger(PageServer.class);

    private final HostedMachine vm;
    private final MigrationOps.ServePages asked;
    private final CompletableFuture<Void> ended;
    private volatile boolean stopped;
    private volatile StreamWriter link;

    PageServer(HostedMachine vm, SharedTransports transports, MigrationOps.ServePages asked) {
        this.vm = vm;
        this.asked = asked;
        StreamSession session = SessionJson.read(asked.session(), StreamSession.class);
        ended = CompletableFuture.runAsync(
                () -> run(transports, session), Background.shared().executor("send-pages-" + vm.name()));
    }

    String session() {
        return asked.session();
    }

    /** Always completes normally, once the guest's memory is no longer read. */
    CompletableFuture<Void> stop() {
        stopped = true;
        StreamWriter now = link;
        if (now != null) {
            now.cancel();
        }
        return ended;
    }

    private void run(SharedTransports transports, StreamSession session) {
        try (SessionResources resources = new SessionResources()) {
            StreamTransport transport = resources
                    .add(transports.lease(Path.of(asked.aeronFolder()), asked.endpoint()))
                    .transport();
            StreamReceiver requests =
                    resources.add(transport.sealing(session.secret() != null).openReceiver());
            link = new StreamWriter(resources.add(transport.openSender(session)));
            if (!stopped) {
                link.awaitTarget();
                byte[] replyTo = SessionJson.tree(requests.session()).toString().getBytes(StandardCharsets.UTF_8);
                link.send(replyTo.length, (to, at) -> to.putBytes(at, replyTo));
                link.pace(asked.mibPerSecond());
                serve(requests, resources);
            }
        } catch (RuntimeException e) {
            LOG.debug("VM {}: a post-copy stream has ended: {}", vm.name(), e.toString());
        }
    }

    private void serve(StreamReceiver requests, SessionResources resources) {
        LocalMachine machine = vm.machineAs(LocalMachine.class);
        PageRange memory = PageRange.of(machine.memory());
        CompressingSink frames = BlockFrames.sink(link, resources);
        PageEncoder encoder = BlockFrames.encoder(frames, resources);
        FrameHandler handler = (buffer, offset, length) -> {
            if (machine.statusNow().phase() != Phase.PAUSED) {
                throw new PageFrameException("the target requested pages of a guest that is not paused");
            }
            for (int at = offset; at + 2 * Integer.BYTES <= offset + length; at += 2 * Integer.BYTES) {
                long first = Integer.toUnsignedLong(buffer.getInt(at, ByteOrder.LITTLE_ENDIAN));
                long count = Integer.toUnsignedLong(buffer.getInt(at + Integer.BYTES, ByteOrder.LITTLE_ENDIAN));
                Objects.checkFromIndexSize(first, /* size= */ count, /* length= */ memory.pages());
                for (long page = first; page < first + count; page++) {
                    encoder.block(0, page, memory.address() + (page << DirtyBitmap.PAGE_SHIFT));
                }
            }
            return true;
        };
        IdleStrategy idle = StreamIdle.napping(1);
        while (!stopped) {
            if (requests.poll(handler, 1) > 0) {
                idle.reset();
                continue;
            }
            encoder.flushBlocks();
            frames.flush();
            long startNs = System.nanoTime();
            idle.idle();
            frames.waitedForLink(System.nanoTime() - startNs);
        }
    }
}
