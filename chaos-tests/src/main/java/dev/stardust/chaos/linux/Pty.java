package dev.stardust.chaos.linux;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Runs a command on a pseudo-terminal through script(1), so that a test can type input and wait for output. The command
 * is killed on {@link #close} and when this JVM dies.
 */
public final class Pty implements AutoCloseable {
    private static final long LOOK_MS = 10;

    private final Process process;
    private final Thread reader;
    private final StringBuilder shown = new StringBuilder();
    private int seen;

    private Pty(Process process) {
        this.process = process;
        this.reader = new Thread(this::read, "pty");
        reader.setDaemon(true);
        reader.start();
    }

    /**
     * Starts a command.
     *
     * @param environment additional environment variables
     */
    public static Pty start(List<String> command, Map<String, String> environment) throws IOException {
        String line = command.stream().map(Pty::quoted).collect(Collectors.joining(" "));
        // With exec, the command owns the terminal and receives its signals.
        ProcessBuilder builder = new ProcessBuilder(
                        "env",
                        "--default-signal=INT",
                        "setpriv",
                        "--pdeathsig",
                        "KILL",
                        "--",
                        "script",
                        "-qefc",
                        "exec " + line,
                        "/dev/null")
                .redirectErrorStream(true);
        builder.environment().put("SHELL", "/bin/sh");
        builder.environment().putAll(environment);
        return new Pty(builder.start());
    }

    private static String quoted(String word) {
        return "'" + word.replace("'", "'\\''") + "'";
    }

    private void read() {
        byte[] buffer = new byte[4096];
        try (InputStream in = process.getInputStream()) {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                synchronized (shown) {
                    // Decode one character per byte, because a UTF-8 sequence may span two reads.
                    shown.append(new String(buffer, 0, n, StandardCharsets.ISO_8859_1));
                }
            }
        } catch (IOException e) {
            synchronized (shown) {
                shown.append("[cannot read the terminal: ")
                        .append(e.getMessage())
                        .append(']');
            }
        }
    }

    /** Sends keystrokes. */
    public void send(String keys) throws IOException {
        OutputStream out = process.getOutputStream();
        out.write(keys.getBytes(StandardCharsets.UTF_8));
        out.flush();
    }

    /**
     * Waits until the terminal shows the text after the previous match.
     *
     * @return the output between the two matches
     * @throws AssertionError with the complete output, if the text does not appear within {@code limit}
     */
    public String expect(String text, Duration limit) throws InterruptedException {
        long end = System.nanoTime() + limit.toNanos();
        while (true) {
            boolean over = !reader.isAlive();
            synchronized (shown) {
                int at = shown.indexOf(text, seen);
                if (at >= 0) {
                    String between = shown.substring(seen, at);
                    seen = at + text.length();
                    return between;
                }
            }
            if (over || System.nanoTime() > end) {
                throw new AssertionError("the terminal did not show '" + text + "'"
                        + (over ? " before the command exited" : " within " + limit) + "; its output was: " + shown());
            }
            Thread.sleep(LOOK_MS);
        }
    }

    /** The complete output so far, with one character per byte. */
    public String shown() {
        synchronized (shown) {
            return shown.toString();
        }
    }

    /** Waits for the command to exit and returns its exit code, or 128 plus the signal number if it was killed. */
    public int await(Duration limit) throws InterruptedException {
        if (!process.waitFor(limit.toMillis(), TimeUnit.MILLISECONDS)) {
            throw new AssertionError("the command did not exit within " + limit + ": " + shown());
        }
        reader.join(limit.toMillis());
        return process.exitValue();
    }

    @Override
    public void close() {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
    }
}
