package dev.stardust.hypervisor.virtio.console;

import dev.stardust.hypervisor.console.ConsoleBackend;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;

/** A console backend that does not allocate. It discards output and supplies endless zeros as input. */
public final class QuietBackend implements ConsoleBackend {
    @Override
    public void output(byte value) {}

    @Override
    public void output(DirectBuffer from, int offset, int length) {}

    @Override
    public void flush() {}

    @Override
    public int input(MutableDirectBuffer into, int offset, int length) {
        into.setMemory(offset, length, (byte) 0);
        return length;
    }

    @Override
    public void onInput(Runnable listener) {}
}
