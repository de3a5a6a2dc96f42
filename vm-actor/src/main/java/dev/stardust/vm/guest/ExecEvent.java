package dev.stardust.vm.guest;

/** The outcome of one request in an exec or attach session. */
public sealed interface ExecEvent {
    /**
     * Output of the command.
     *
     * @param stderr whether the data is from standard error
     * @param more whether more output of the same stream is already waiting
     */
    record Output(byte[] data, boolean stderr, boolean more) implements ExecEvent {}

    /** There is no output yet. */
    record Idle(boolean started) implements ExecEvent {}

    /** This many bytes of input were accepted. */
    record Accepted(int bytes) implements ExecEvent {}

    /** The request had no effect, because the VM is migrating. It must be repeated on the VM's host. */
    record Moving() implements ExecEvent {}

    /** The command has exited. */
    record Exited(int code) implements ExecEvent {}

    /** The command could not be started, or the session was lost. {@code code} is 125, 126 or 127, as in a shell. */
    record Failed(int code, String error) implements ExecEvent {
        /** Creates a failure with the generic code 125. */
        public Failed(String error) {
            this(AgentSupervisor.NOT_STARTED_CODE, error);
        }
    }
}
