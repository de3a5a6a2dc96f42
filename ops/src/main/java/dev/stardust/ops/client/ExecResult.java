package dev.stardust.ops.client;

/** The exit code of a command in a guest, and its output decoded as UTF-8. */
public record ExecResult(int exitCode, String stdout, String stderr) {
    /**
     * Returns this result if the command succeeded.
     *
     * @throws IllegalStateException with the command's standard error, if the exit code is not 0
     */
    public ExecResult requireSuccess() {
        if (exitCode != 0) {
            throw new IllegalStateException("the command exited with code " + exitCode + ": " + stderr.strip());
        }
        return this;
    }
}
