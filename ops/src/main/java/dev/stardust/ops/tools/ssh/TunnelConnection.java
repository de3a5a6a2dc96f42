package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.tools.copy.Pieces;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/** Relays one client's connection through a {@link Tunnel}. Each direction has a window, so a slow peer blocks no other connection. */
final class TunnelConnection {
    private static final int READ_BYTES = 32 << 10;

    private final Socket client;
    private final int slot;
    private final Pieces toGuest;
    private final Pieces fromGuest = new Pieces(false);
    private final Semaphore maySend = new Semaphore(TunnelFrame.WINDOW_BYTES);
    private final AtomicInteger mayReceive = new AtomicInteger(TunnelFrame.WINDOW_BYTES);
    private final CompletableFuture<Void> closedInGuest = new CompletableFuture<>();

    /** Whether the guest's data is complete. Otherwise its end is a reset. */
    private volatile boolean complete;

    /** Whether the slot may belong to another connection. Guarded by this. */
    private boolean finished;

    TunnelConnection(Socket client, int slot, Pieces toGuest) {
        this.client = client;
        this.slot = slot;
        this.toGuest = toGuest;
    }

    /** Relays both directions, and closes the client. The slot is free when this method returns. */
    void run(int guestPort) throws IOException {
        try (client) {
            send(new TunnelFrame(TunnelFrame.OPEN, slot, guestPort));
            Background.shared().run("port-forward", this::upload);
            download();
            closedInGuest.join();
        } finally {
            synchronized (this) {
                finished = true;
            }
            maySend.release(READ_BYTES);
        }
    }

    private void upload() {
        byte[] buffer = new byte[READ_BYTES];
        try {
            InputStream in = client.getInputStream();
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                maySend.acquireUninterruptibly(n);
                send(new TunnelFrame(TunnelFrame.DATA, slot, n, Arrays.copyOf(buffer, n)));
            }
            send(new TunnelFrame(TunnelFrame.END, slot, 0));
        } catch (IOException e) {
            resetInGuest();
        }
    }

    private void download() {
        try {
            client.setTcpNoDelay(true);
            int owed = 0;
            for (byte[] part = fromGuest.take(READ_BYTES); part != null; part = fromGuest.take(READ_BYTES)) {
                client.getOutputStream().write(part);
                owed += part.length;
                if (owed >= TunnelFrame.WINDOW_BYTES / 4) {
                    mayReceive.addAndGet(owed);
                    send(new TunnelFrame(TunnelFrame.CREDIT, slot, owed));
                    owed = 0;
                }
            }
            if (complete) {
                client.shutdownOutput();
            } else {
                client.setSoLinger(true, 0); // The client must not take a broken transfer for complete.
            }
        } catch (IOException e) {
            resetInGuest();
        }
    }

    private void resetInGuest() {
        send(new TunnelFrame(TunnelFrame.CLOSE, slot, 0));
    }

    private synchronized void send(TunnelFrame frame) {
        try {
            if (!finished) {
                toGuest.put(frame.bytes());
            }
        } catch (IOException interrupted) {
            closed();
        }
    }

    /** Takes a frame of the guest without blocking. */
    void receive(TunnelFrame frame) throws IOException {
        switch (frame.type()) {
            case TunnelFrame.DATA -> {
                if (mayReceive.addAndGet(-frame.number()) < 0) {
                    throw new IOException("the agent exceeded the flow control window");
                }
                fromGuest.put(frame.payload());
            }
            case TunnelFrame.CREDIT -> {
                if (frame.number() > TunnelFrame.WINDOW_BYTES - maySend.availablePermits()) {
                    throw new IOException("the agent confirmed more data than it was sent");
                }
                maySend.release(frame.number());
            }
            case TunnelFrame.END, TunnelFrame.REFUSED -> {
                complete = true;
                fromGuest.close();
            }
            default -> closed();
        }
    }

    /** Notes that the guest sends nothing more. The client still gets the data that has arrived. */
    void closed() {
        fromGuest.close();
        closedInGuest.complete(null);
    }
}
