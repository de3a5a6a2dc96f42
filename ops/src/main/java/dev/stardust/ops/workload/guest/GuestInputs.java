package dev.stardust.ops.workload.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Guests.Copy;
import dev.stardust.ops.resource.Guests.Input;
import dev.stardust.ops.resource.Guests.Step;
import dev.stardust.vm.host.CopyRequest;
import dev.stardust.vm.host.CopyStep;
import dev.stardust.vm.host.GuestInput;
import java.util.Locale;

/** Validates the input that clients send to a guest, and converts it to messages for its host. */
public final class GuestInputs {
    /** The payload limit of a message between hosts. */
    static final int MAX_PART_BYTES = 64 << 10;

    /** The payload limit of a request or response with a binary body. */
    static final int MAX_PLAIN_BYTES = 1 << 20;

    static final byte[] NOTHING = {};

    private static final int MAX_TERMINAL = 0xffff;
    private static final int MAX_SIGNAL = 64;

    private GuestInputs() {}

    public static GuestInput input(Input input) {
        requireTerminal(input.columns(), input.rows());
        requireWithin("signal", input.signal(), MAX_SIGNAL);
        return new GuestInput(
                part("input", input.input(), MAX_PLAIN_BYTES),
                input.end(),
                input.signal(),
                input.columns(),
                input.rows(),
                input.leave());
    }

    static void requireTerminal(int columns, int rows) {
        requireWithin("columns", columns, MAX_TERMINAL);
        requireWithin("rows", rows, MAX_TERMINAL);
    }

    private static void requireWithin(String field, int number, int most) {
        if (number < 0 || number > most) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request field '" + field + "' must be from 0 to " + most + ", not " + number);
        }
    }

    private static byte[] part(String field, byte[] bytes, int most) {
        if (bytes != null && bytes.length > most) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request field '" + field + "' has more than " + most + " bytes");
        }
        return bytes == null ? NOTHING : bytes;
    }

    public static CopyRequest copyOrder(Copy copy) {
        if (!copy.path().startsWith("/") || copy.path().indexOf(0) >= 0) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the path in the guest must be absolute, such as /etc/hosts, not '" + copy.path() + "'");
        }
        return new CopyRequest(
                copy.toGuest(),
                copy.path(),
                copy.source() == null ? "" : copy.source(),
                copy.size(),
                copy.mode(),
                copy.modifiedMs());
    }

    public static CopyStep copyStep(Step step) {
        CopyStep.What what;
        try {
            what = CopyStep.What.valueOf(step.step().toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw new ClusterException(ErrorCode.USAGE, "the request field 'step' must be put, finish, get or leave");
        }
        return new CopyStep(what, step.offset(), part("data", step.data(), MAX_PART_BYTES));
    }
}
