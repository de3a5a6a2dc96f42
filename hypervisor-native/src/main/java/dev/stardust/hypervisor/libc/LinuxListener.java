package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.nio.file.Path;

/** A Unix socket listener that uses Linux system calls directly, so transfers need no extra copy or allocation. */
final class LinuxListener implements LocalListener {
    private final Epoll epoll = new Epoll(1);
    private final EventFd wake = new EventFd();
    private final int listener;

    LinuxListener(Path path, int backlog) {
        try {
            listener = UnixSocket.listen(path, backlog);
        } catch (RuntimeException e) {
            epoll.close();
            wake.close();
            throw e;
        }
        epoll.add(listener, 0);
        epoll.add(wake.fd(), 0);
    }

    @Override
    public Connection accept(int timeoutMs) throws IOException {
        epoll.await(timeoutMs);
        int fd = UnixSocket.accept(listener);
        if (fd == -Errno.EAGAIN || fd == -Errno.EINTR) {
            return null;
        }
        if (fd < 0) {
            throw new IOException(Errno.text(-fd));
        }
        UnixSocket.makeBlocking(fd);
        return new Descriptor(fd);
    }

    @Override
    public void wake() {
        wake.signal();
    }

    @Override
    public void close() {
        Libc.C.close(listener);
        epoll.close();
        wake.close();
    }

    private record Descriptor(int fd) implements Connection {
        @Override
        public long receive(long address, long length) {
            long received;
            do {
                received = UnixSocket.receive(fd, address, length);
            } while (received == -Errno.EINTR);
            return received;
        }

        @Override
        public long send(long address, long length) {
            long sent = UnixSocket.send(fd, address, length);
            return sent == -Errno.EINTR ? 0 : sent;
        }

        @Override
        public void hangUp() {
            UnixSocket.endReading(fd);
            UnixSocket.endWriting(fd);
        }

        @Override
        public void close() {
            Libc.C.close(fd);
        }
    }
}
