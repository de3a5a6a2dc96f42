package dev.stardust.migration.postcopy;

import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.migration.disk.BlockFrames;
import dev.stardust.migration.page.PageApplier;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.vm.machine.PostCopyMemory;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteOrder;
import java.util.BitSet;
import java.util.function.Supplier;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * One pair of streams to the source's page server. A request lists runs of pages, and the response has them as the blocks
 * of a page stream. Any exception makes the connection unusable. Not thread-safe.
 */
final class PageConnection implements AutoCloseable {
    private static final int FRAGMENTS_PER_POLL = 64;
    private static final int PREFETCH_PAGES = 64;
    private static final int MAX_REQUEST_BYTES = 16 << 10;
    private static final int MAX_SESSION_BYTES = 1024;

    private final SessionResources resources = new SessionResources();
    private final PostCopyMemory memory;
    private final StreamTransport transport;
    private final StreamReceiver pages;
    private final PageApplier applier;
    private final RequestWindow window = new RequestWindow();
    private final UnsafeBuffer request = new UnsafeBuffer(new byte[MAX_REQUEST_BYTES]);
    private int requestBytes;
    private int requestPages;

    /** Null until the source has named it. */
    private StreamSender requests;

    /** The missing pages that were not requested on this connection; null before the first request. */
    private BitSet unrequested;

    private int nextPage;

    /** @param stored runs for each page that was missing */
    PageConnection(Supplier<StreamTransport> streams, PostCopyMemory memory, Runnable stored) {
        this.memory = memory;
        try {
            transport = resources.add(streams.get());
            pages = resources.add(transport.openReceiver());
            applier =
                    BlockFrames.applier(memory.pages(), (disk, page, address) -> put(page, address, stored), resources);
        } catch (RuntimeException e) {
            resources.close();
            throw e;
        }
    }

    /** Returns the text with which the source connects. */
    String session() {
        return Json.write(pages.session());
    }

    boolean isConnected() {
        return requests != null && requests.isConnected();
    }

    long bytes() {
        return pages.receipt().payloadBytes();
    }

    /** Stores the pages that have arrived, and returns the amount of work done. */
    int poll() {
        return pages.poll(this::onFrame, FRAGMENTS_PER_POLL);
    }

    private boolean onFrame(DirectBuffer buffer, int offset, int length) {
        if (requests == null) {
            String session = buffer.getStringWithoutLengthUtf8(offset, Math.min(length, MAX_SESSION_BYTES));
            requests = resources.add(transport.openSender(Json.read(session, StreamSession.class)));
        } else {
            applier.apply(buffer, offset, length);
        }
        return true;
    }

    private void put(long page, long address, Runnable stored) {
        try {
            if (memory.put((int) page, address)) {
                stored.run();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
        window.received(System.nanoTime());
    }

    /** Requests the pieces that the guest waits for, and then those that follow them, as far as the window allows. */
    void request(BitSet awaited) {
        if (unrequested == null) {
            unrequested = memory.missing();
        }
        for (int piece = awaited.nextSetBit(0); piece >= 0; piece = awaited.nextSetBit(piece + 1)) {
            add(piece);
        }
        send();
        while (window.hasSpace() && !unrequested.isEmpty()) {
            while (requestPages < PREFETCH_PAGES && !unrequested.isEmpty()) {
                int page = unrequested.nextSetBit(nextPage);
                add(memory.pieceOf(page < 0 ? unrequested.nextSetBit(0) : page));
            }
            send();
        }
    }

    private void add(int piece) {
        int start = memory.start(piece);
        BitSet wanted = unrequested.get(start, memory.start(piece + 1));
        for (int first = wanted.nextSetBit(0); first >= 0; first = wanted.nextSetBit(first)) {
            int count = wanted.nextClearBit(first) - first;
            if (requestBytes == MAX_REQUEST_BYTES) {
                send();
            }
            request.putInt(requestBytes, start + first, ByteOrder.LITTLE_ENDIAN);
            request.putInt(requestBytes + Integer.BYTES, count, ByteOrder.LITTLE_ENDIAN);
            requestBytes += 2 * Integer.BYTES;
            requestPages += count;
            first += count;
            nextPage = start + first;
        }
        unrequested.clear(start, memory.start(piece + 1));
    }

    private void send() {
        if (requestBytes > 0) {
            requests.send(request, 0, requestBytes, PageFetcher.SILENCE_MS);
            window.requested(requestPages, System.nanoTime());
            requestBytes = 0;
            requestPages = 0;
        }
    }

    @Override
    public void close() {
        resources.close();
    }
}
