package dev.stardust.hypervisor.console;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.UnixSocket;

/** One client connection to a guest's console socket. */
final class ConsoleClient {
    private final int fd;

    /** The client's position in the guest's output. */
    private long seen;

    /** Whether there may be something to read. */
    private boolean readable = true;

    /** Whether output can no longer be sent to the client. Its remaining input is still read. */
    private boolean outputClosed;

    /** Creates a client that receives the output from position {@code from}. */
    ConsoleClient(int fd, long from) {
        this.fd = fd;
        this.seen = from;
    }

    int fd() {
        return fd;
    }

    /** Records an epoll event for the socket. */
    void note(boolean hungUp) {
        readable = true;
        outputClosed |= hungUp;
    }

    /** Reads the client's input while the queue has space. A client that has closed its input still receives output. */
    void read(InputQueue input) {
        while (readable && !input.isFull()) {
            long received = input.receive(fd);
            if (received <= 0) {
                readable = false;
                outputClosed |= received < 0 && !UnixSocket.isNotNow(received);
            }
        }
    }

    /** Sends pending output until the socket is full. */
    void write(OutputRing output) {
        if (!outputClosed) {
            long position = output.send(fd, seen);
            if (position < 0) {
                outputClosed = true;
            } else {
                seen = position;
            }
        }
    }

    /** Returns whether the client is disconnected and all its input has been read. */
    boolean isGone() {
        return outputClosed && !readable;
    }

    void close() {
        Libc.C.close(fd);
    }
}
