package dev.stardust.migration.postcopy;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/**
 * Limits the pages that were requested and have not arrived. A page that the guest waits for queues behind them, so the
 * window grows only while that does not lengthen the response time. Not thread-safe.
 */
final class RequestWindow {
    static final int MIN_PAGES = 128;
    static final int MAX_PAGES = 16_384;

    /** The delay beyond the fastest response that is accepted to keep the link full. */
    private static final long QUEUE_NS = TimeUnit.MILLISECONDS.toNanos(10);

    /** @param end the number of pages in this and all earlier requests */
    private record Request(long end, int pages, long sentNs) {}

    private final Queue<Request> open = new ArrayDeque<>();
    private int windowPages = MIN_PAGES;
    private long requestedPages;
    private long receivedPages;
    private long fastestNs = Long.MAX_VALUE;

    boolean hasSpace() {
        return requestedPages - receivedPages < windowPages;
    }

    void requested(int pages, long nowNs) {
        requestedPages += pages;
        open.add(new Request(requestedPages, pages, nowNs));
    }

    /** Counts a page. The source responds to requests in order. */
    void received(long nowNs) {
        receivedPages++;
        if (!open.isEmpty() && open.peek().end() == receivedPages) {
            Request completed = open.remove();
            long ns = nowNs - completed.sentNs();
            fastestNs = Math.min(fastestNs, ns);
            int step = ns <= fastestNs + fastestNs / 2 + QUEUE_NS ? completed.pages() : -completed.pages();
            windowPages = Math.max(MIN_PAGES, Math.min(MAX_PAGES, windowPages + step / 2));
        }
    }
}
