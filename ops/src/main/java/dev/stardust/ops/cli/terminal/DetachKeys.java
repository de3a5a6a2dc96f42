package dev.stardust.ops.cli.terminal;

import java.io.ByteArrayOutputStream;

/** Detects the detach sequence, Ctrl-P Ctrl-Q, in terminal input. */
public final class DetachKeys {
    private static final int CONTROL_P = 0x10;
    private static final int CONTROL_Q = 0x11;

    private boolean half;
    private boolean found;

    /** Returns the input to forward to the command, without the detach sequence. */
    byte[] pass(byte[] typed) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        for (byte key : typed) {
            if (half && key == CONTROL_Q) {
                found = true;
                break;
            }
            if (half) {
                out.write(CONTROL_P);
            }
            half = key == CONTROL_P;
            if (!half) {
                out.write(key);
            }
        }
        return out.toByteArray();
    }

    /** Whether the detach sequence was typed. */
    boolean found() {
        return found;
    }
}
