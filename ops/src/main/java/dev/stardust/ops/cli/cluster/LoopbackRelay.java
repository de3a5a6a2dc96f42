package dev.stardust.ops.cli.cluster;

import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.Semaphore;

/** Accepts plain connections on loopback, and carries each to a node over TLS. It adds no token. */
final class LoopbackRelay implements AutoCloseable {
    /** A browser opens six connections to one address. */
    private static final int MAX_CONNECTIONS = 64;

    /** Opens a connection to the node. */
    @FunctionalInterface
    interface Target {
        Socket connect() throws IOException;
    }

    private final ServerSocket listener;
    private final Target target;
    private final Semaphore free = new Semaphore(MAX_CONNECTIONS);

    /** @param port 0 for any free port */
    LoopbackRelay(int port, Target target) throws IOException {
        listener = new ServerSocket(port, 0, InetAddress.getByAddress(new byte[] {127, 0, 0, 1}));
        this.target = target;
    }

    String origin() {
        return "http://127.0.0.1:" + listener.getLocalPort();
    }

    /** Blocks until the relay is closed. */
    void serve() throws IOException {
        while (true) {
            Socket browser = listener.accept();
            if (free.tryAcquire()) {
                Background.shared().run("ui-relay", () -> relay(browser));
            } else {
                browser.close();
            }
        }
    }

    private void relay(Socket browser) {
        try (browser;
                Socket node = target.connect()) {
            browser.setTcpNoDelay(true);
            Background.shared().run("ui-relay", () -> copy(browser, node));
            copy(node, browser);
        } catch (IOException e) {
            // The page reports that the node is unreachable, and tries again.
        } finally {
            free.release();
        }
    }

    private static void copy(Socket from, Socket to) {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException e) {
            // One side has closed the connection.
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
