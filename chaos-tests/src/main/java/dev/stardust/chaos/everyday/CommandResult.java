package dev.stardust.chaos.everyday;

/** The exit code, output and duration of a shell command. */
public record CommandResult(int code, String out, String err, long ms) {
    @Override
    public String toString() {
        return "exit code " + code + ", stdout '" + out.strip() + "', stderr '" + err.strip() + "'";
    }
}
