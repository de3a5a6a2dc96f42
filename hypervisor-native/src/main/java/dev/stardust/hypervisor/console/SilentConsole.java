package dev.stardust.hypervisor.console;

import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;

/** A console backend that discards all output and provides no input. */
public final class SilentConsole implements ConsoleBackend {
    @Override
    public void output(byte value) {
        // Output is discarded.
    }

    @Override
    public void output(DirectBuffer from, int offset, int length) {
        // Output is discarded.
    }

    @Override
    public void flush() {
        // Nothing is buffered.
    }

    @Override
    public int input(MutableDirectBuffer into, int offset, int length) {
        return 0;
    }

    @Override
    public void onInput(Runnable listener) {
        // There is never any input.
    }
}
