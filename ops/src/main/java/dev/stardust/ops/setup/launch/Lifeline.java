package dev.stardust.ops.setup.launch;

import java.io.IOException;
import java.io.OutputStream;

/**
 * Makes a node's process exit when the CLI process that started it dies. The node's standard input is a pipe from the
 * CLI, which the kernel closes even after SIGKILL, when no shutdown hook would run.
 */
public final class Lifeline {
    private static final String PROPERTY = "stardust.lifeline";

    /** The exit code that a shell reports for SIGKILL. */
    private static final int KILLED = 137;

    private Lifeline() {}

    /**
     * Runs a JVM and returns its exit code. If this process is terminated, it terminates the child and waits for it.
     */
    public static int run(ProcessBuilder jvm) throws IOException, InterruptedException {
        jvm.command().add(1, "-D" + PROPERTY + "=true");
        Process child =
                jvm.inheritIO().redirectInput(ProcessBuilder.Redirect.PIPE).start();
        Thread relay = new Thread(
                () -> {
                    // Use the handle: Process.destroy closes the pipe, which would halt the child during its clean
                    // shutdown.
                    child.toHandle().destroy();
                    child.onExit().join();
                },
                "relay-stop");
        Runtime.getRuntime().addShutdownHook(relay);
        int code = child.waitFor();
        try {
            Runtime.getRuntime().removeShutdownHook(relay);
        } catch (IllegalStateException e) {
            // Already shutting down; the hook waits for the child.
        }
        return code;
    }

    /** If this process was started by {@link #run}, makes it halt as soon as its parent is gone. */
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
            // A broken pipe also means that the parent is gone.
        }
        // Print nothing: the reader of the output may be gone or blocked.
        Runtime.getRuntime().halt(KILLED);
    }
}
