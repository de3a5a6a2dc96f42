package dev.stardust.vm.machine.selftest.worker;

import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.virtio.net.NetBackend;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Queue;
import org.agrona.concurrent.UnsafeBuffer;

/** A network that returns every frame to its sender, so that the self-test needs no privileges and reaches no host. */
final class EchoNetwork implements NetBackend {
    private static final int IOVEC_BYTES = 16;
    private static final int MAX_FRAMES = 16;

    private final EventFd readable = new EventFd();
    private final EventFd writable = new EventFd();
    private final Queue<byte[]> frames = new ArrayDeque<>();

    @Override
    public long offloads() {
        return 0;
    }

    @Override
    public void useOffloads(long features) {}

    @Override
    public int readableFd() {
        return readable.fd();
    }

    @Override
    public int writableFd() {
        return writable.fd();
    }

    @Override
    public synchronized int read(long address, int length) {
        byte[] frame = frames.poll();
        if (frame == null) {
            readable.drain();
            return 0;
        }
        int size = Math.min(length, frame.length);
        new UnsafeBuffer(address, size).putBytes(0, frame, 0, size);
        return size;
    }

    @Override
    public synchronized int write(long vectors, int count) {
        UnsafeBuffer list = new UnsafeBuffer(vectors, count * IOVEC_BYTES);
        byte[] frame = new byte[0];
        for (int at = 0; at < list.capacity(); at += IOVEC_BYTES) {
            int length = (int) list.getLong(at + Long.BYTES);
            frame = Arrays.copyOf(frame, frame.length + length);
            new UnsafeBuffer(list.getLong(at), length).getBytes(0, frame, frame.length - length, length);
        }
        if (frames.size() < MAX_FRAMES) {
            frames.add(frame);
            readable.signal();
        }
        return frame.length;
    }

    @Override
    public void close() {
        readable.close();
        writable.close();
    }
}
