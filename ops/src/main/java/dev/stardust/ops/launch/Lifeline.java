package dev.stardust.ops.launch;

import java.io.IOException;
import java.io.OutputStream;

/**
 * Ties a node's process to the command that has started it. The node's input is a pipe of which only that command has the other end: the
 * kernel closes it however the command ends, which no hook would hear of SIGKILL.
 */
public final class Lifeline {
    private static final String PROPERTY = "stardust.lifeline";

    /** As a shell tells SIGKILL. */
    private static final int KILLED = 137;

    private Lifeline() {}

    /** Runs a JVM until it ends, and gives its exit code. If this process is told to end, that one is told so and waited for. */
    public static int run(ProcessBuilder jvm) throws IOException, InterruptedException {
        jvm.command().add(1, "-D" + PROPERTY + "=true");
        Process child =
                jvm.inheritIO().redirectInput(ProcessBuilder.Redirect.PIPE).start();
        Thread relay = new Thread(
                () -> {
                    // By its handle: Process.destroy closes the pipe, and the child would be killed in the middle of
                    // its orderly end.
                    child.toHandle().destroy();
                    child.onExit().join();
                },
                "relay-stop");
        Runtime.getRuntime().addShutdownHook(relay);
        int code = child.waitFor();
        try {
            Runtime.getRuntime().removeShutdownHook(relay);
        } catch (IllegalStateException e) {
            // Already shutting down: the hook ends with the child.
        }
        return code;
    }

    /** If this process was started by {@link #run}, it ends as if it were killed once its parent is gone. */
    public static void hold() {
        if (Boolean.getBoolean(PROPERTY)) {
            Thread watch = new Thread(Lifeline::awaitCut, "lifeline");
            watch.setDaemon(true);
            watch.start();
        }
    }

    private static void awaitCut() {
        try {
            System.in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            // Where a pipe breaks rather than ends, that says the same.
        }
        // Nothing is printed: whoever read the output may be gone too, or stuck.
        Runtime.getRuntime().halt(KILLED);
    }
}
