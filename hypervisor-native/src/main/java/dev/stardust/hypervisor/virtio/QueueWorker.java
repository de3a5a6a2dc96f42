package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.libc.Epoll;
import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.libc.Threads;
import java.util.Arrays;

/**
 * A thread that serves the virtqueues of many devices, so that vCPU threads do not block on I/O. It sleeps until a
 * queue is notified. Requests that may block, such as a disk's, continue on other threads ({@link IoTask}).
 */
public final class QueueWorker implements AutoCloseable {
    private static final int EVENTS = 64;
    private static final long WAKE = -1;

    /** A virtqueue and a file descriptor that signals when it needs serving. */
    private record Entry(MmioTransport transport, int queue, int fd) {}

    private final Epoll epoll = new Epoll(EVENTS);
    private final EventFd wake = new EventFd();
    private final Thread thread;

    /** Indexed by token. The array is copy-on-write, so that the thread can read it without a lock. */
    private volatile Entry[] entries = {};

    private volatile boolean running = true;

    /** Starts the worker thread with the given name. */
    public QueueWorker(String name) {
        epoll.add(wake.fd(), WAKE);
        thread = new Thread(this::run, name);
        thread.setDaemon(true);
        thread.start();
    }

    /** Serves a transport's queues from now on, whenever it is not paused. */
    public synchronized void attach(MmioTransport transport) {
        transport.useThreads(true);
        for (int queue = 0; queue < transport.queueCount() && !transport.servedElsewhere(); queue++) {
            int fd = transport.notifyFd(queue).fd();
            epoll.add(fd, enter(new Entry(transport, queue, fd)));
        }
        for (Wakeup wakeup : transport.wakeups()) {
            epoll.addEdge(wakeup.fd(), enter(new Entry(transport, wakeup.queue(), wakeup.fd())));
        }
    }

    private int enter(Entry entry) {
        int token = freeToken();
        Entry[] grown = Arrays.copyOf(entries, Math.max(entries.length, token + 1));
        grown[token] = entry;
        entries = grown;
        return token;
    }

    /** Stops serving a transport's queues and waits for its in-flight requests. */
    public void detach(MmioTransport transport) {
        remove(transport);
        transport.pause(); // May take long, so other machines must be able to attach meanwhile.
    }

    private synchronized void remove(MmioTransport transport) {
        Entry[] left = entries.clone();
        for (int token = 0; token < left.length; token++) {
            if (left[token] != null && left[token].transport == transport) {
                epoll.remove(left[token].fd);
                left[token] = null;
            }
        }
        entries = left;
    }

    private int freeToken() {
        int token = 0;
        while (token < entries.length && entries[token] != null) {
            token++;
        }
        return token;
    }

    private void run() {
        while (running) {
            int ready = epoll.await(-1);
            for (int i = 0; i < ready; i++) {
                long token = epoll.token(i);
                Entry[] now = entries;
                // The token may belong to a queue that was detached or replaced since the event. Serving a queue
                // spuriously is harmless.
                if (token != WAKE && token < now.length && now[(int) token] != null) {
                    now[(int) token].transport.serve(now[(int) token].queue);
                }
            }
        }
    }

    /** Stops the thread after the in-flight request. Does not close the transports. */
    @Override
    public void close() {
        running = false;
        wake.signal();
        Threads.join(thread);
        epoll.close();
        wake.close();
    }
}
