package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/** What is done in and with the guests of VMs. Bytes are base64 in JSON, and at most 64 KiB at once. */
public final class Guests {
    public static final Operation<Void, Log> LOG = Operation.get(
            "/vms/{vm}/logs", Log.class, "What the guest wrote to its serial port, from the byte ?offset=N on.");
    public static final Operation<Void, Log> SEEK_LOG = Operation.get(
            "/vms/{vm}/logs/offset",
            Log.class,
            "Returns as 'next' the offset of the first output since ?sinceMs=MILLISECONDS of the Unix epoch.");
    public static final Operation<Typed, Printed> CONSOLE = Operation.post(
            "/vms/{vm}/console",
            Typed.class,
            Printed.class,
            "Types at the console and tells what the guest printed since.");
    public static final Operation<Order, Output> BEGIN = Operation.post(
            "/vms/{vm}/sessions",
            Order.class,
            Output.class,
            "Begins a command in the guest, or looks on at the one that the VM is there for.");
    public static final Operation<Input, Output> INPUT = Operation.post(
            "/vms/{vm}/sessions/{session}/input", Input.class, Output.class, "Does something to that command.");
    public static final Operation<Void, Output> OUTPUT = Operation.post(
            "/vms/{vm}/sessions/{session}/output",
            Void.class,
            Output.class,
            "What that command wrote; waits for a second if that is nothing.");
    public static final Operation<Signal, Named> SIGNAL = Operation.post(
            "/vms/{vm}/signal", Signal.class, Named.class, "Sends a signal to the command that the VM is there for.");
    public static final Operation<Copy, Part> COPY =
            Operation.post("/vms/{vm}/copies", Copy.class, Part.class, "Begins to copy a file to or from the guest.");
    public static final Operation<Step, Part> STEP =
            Operation.post("/vms/{vm}/copies/{copy}", Step.class, Part.class, "Goes on with that.");

    private Guests() {}

    /**
     * A part of a log.
     *
     * @param next the offset to ask for next
     * @param more whether there is more right now
     */
    public record Log(byte[] data, long next, boolean more) {}

    /**
     * What somebody at a console does.
     *
     * @param session any text that no other session has
     * @param serial whether it is at the serial port even where there is a virtio console
     * @param columns the terminal's size if it has changed, else 0
     */
    public record Typed(@Needed String session, boolean serial, byte[] input, int columns, int rows) {}

    /**
     * What somebody at a console sees.
     *
     * @param taken bytes of the input that were taken; the rest is to be sent again
     * @param sized whether the console has a size that may be set
     */
    public record Printed(byte[] output, int taken, boolean sized, boolean ended) {}

    /**
     * What is wanted in a guest.
     *
     * @param session any text that no other session has
     * @param command the program and its arguments; none to look on at the command that the VM is there for
     * @param user who it runs as; missing for root
     * @param columns of its terminal, 0 for pipes
     * @param stdin whether something will be written to it
     * @param expected whether the VM is about to be started and may not be there yet
     */
    public record Order(
            @Needed String session,
            List<String> command,
            Map<String, String> env,
            String workdir,
            String user,
            int columns,
            int rows,
            boolean stdin,
            boolean expected) {}

    /**
     * What is done to a command.
     *
     * @param end whether no more input will come
     * @param signal a signal for it, or 0
     * @param columns the terminal's size if it has changed, else 0
     * @param leave whether to be done with it: a command is killed, one that the VM is there for goes on
     */
    public record Input(byte[] input, boolean end, int signal, int columns, int rows, boolean leave) {
        /** No more input comes. */
        public static final Input END = new Input(null, true, 0, 0, 0, false);

        /** To be done with it. */
        public static final Input LEAVE = new Input(null, false, 0, 0, 0, true);

        public static Input of(byte[] bytes) {
            return new Input(bytes, false, 0, 0, 0, false);
        }

        public static Input ofSignal(int number) {
            return new Input(null, false, number, 0, 0, false);
        }

        public static Input ofSize(int columns, int rows) {
            return new Input(null, false, 0, columns, rows, false);
        }
    }

    /**
     * A signal.
     *
     * @param signal as people write it: {@code SIGTERM}, {@code term} or {@code 15}
     */
    public record Signal(@Needed String signal) {}

    /**
     * What comes of a command.
     *
     * @param errors whether {@code data} is of its error output
     * @param taken bytes of the input that were taken; the rest is to be sent again
     * @param code what it returned, once it has ended
     * @param error why it could not be started, or what broke; else empty
     */
    public record Output(
            byte[] data, boolean errors, int taken, boolean started, boolean ended, int code, String error) {}

    /**
     * A file to be copied.
     *
     * @param copy any text that no other copy has
     * @param path of the file in the guest
     * @param source tells the file from others: a copy of the same that broke off goes on
     * @param size of a file for the guest
     * @param modifiedMs when it was changed, milliseconds since 1970
     */
    public record Copy(
            @Needed String copy,
            boolean toGuest,
            @Needed String path,
            String source,
            long size,
            int mode,
            long modifiedMs) {}

    /**
     * What whoever copies wants next.
     *
     * @param step {@code put}, {@code finish}, {@code get} or {@code leave}
     * @param offset where {@code data} is in the file, or from where on it is wanted
     */
    public record Step(@Needed String step, long offset, byte[] data) {}

    /**
     * A part of a file.
     *
     * @param offset where {@code data} is, or from where on to send
     * @param size of the guest's file, once it is known
     * @param done whether the guest has, or the host has, all of it
     */
    public record Part(byte[] data, long offset, long size, int mode, boolean done) {}
}
