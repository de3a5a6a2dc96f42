package dev.stardust.ops.client;

import dev.stardust.ops.client.StardustException.Code;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** Runs one command in a guest, and collects its output. */
final class ExecSession {
    private static final int MAX_INPUT_PART_BYTES = 64 << 10;
    private static final int MAX_OUTPUT_MIB = 64;
    private static final Duration KILL_TIMEOUT = Duration.ofSeconds(5);

    private final NodeApi api;
    private final String sessions;
    private final Deadline deadline;
    private final String id = UUID.randomUUID().toString();
    private volatile boolean closed;
    private volatile StardustException inputFailure;

    /** The response to each request of a session. */
    record Output(byte[] data, boolean errors, int taken, boolean ended, int code, String error) {}

    ExecSession(NodeApi api, String vmPath, Deadline deadline) {
        this.api = api;
        this.sessions = vmPath + "/sessions";
        this.deadline = deadline;
    }

    ExecResult run(List<String> command, byte[] input) {
        try {
            begin(command, input);
            return collect();
        } catch (StardustException e) {
            kill(e);
            throw e;
        } finally {
            closed = true;
        }
    }

    private void begin(List<String> command, byte[] input) {
        Output begun = post("", Map.of("session", id, "command", command, "stdin", input.length > 0), deadline);
        if (begun.ended()) {
            throw new StardustException(Code.REFUSED, begun.error());
        }
        if (input.length > 0) {
            // The command may block on its output before it has read all of its input.
            Thread sender = new Thread(() -> send(input), "stardust-exec-input");
            sender.setDaemon(true);
            sender.start();
        }
    }

    private void send(byte[] input) {
        try {
            int sent = 0;
            while (sent < input.length && !closed) {
                byte[] part =
                        Arrays.copyOfRange(input, sent, sent + Math.min(MAX_INPUT_PART_BYTES, input.length - sent));
                Output response = post("/" + id + "/input", Map.of("input", part), deadline);
                if (response.ended()) {
                    return;
                }
                sent += response.taken();
            }
            if (!closed) {
                post("/" + id + "/input", Map.of("end", true), deadline);
            }
        } catch (StardustException e) {
            inputFailure = e;
        }
    }

    private ExecResult collect() {
        ByteArrayOutputStream stdout = new ByteArrayOutputStream();
        ByteArrayOutputStream stderr = new ByteArrayOutputStream();
        while (inputFailure == null) {
            Output part = post("/" + id + "/output", Map.of(), deadline);
            (part.errors() ? stderr : stdout).writeBytes(part.data());
            if (stdout.size() + stderr.size() > (MAX_OUTPUT_MIB << 20)) {
                throw new StardustException(
                        Code.REFUSED,
                        "the command printed more than " + MAX_OUTPUT_MIB + " MiB: redirect its output to a file");
            }
            if (part.ended()) {
                if (!part.error().isEmpty()) {
                    throw new StardustException(Code.REFUSED, part.error());
                }
                return new ExecResult(
                        part.code(), stdout.toString(StandardCharsets.UTF_8), stderr.toString(StandardCharsets.UTF_8));
            }
        }
        throw inputFailure;
    }

    private void kill(StardustException cause) {
        boolean interrupted = Thread.interrupted();
        try {
            post("/" + id + "/input", Map.of("leave", true), new Deadline(KILL_TIMEOUT, "the command to be killed"));
        } catch (StardustException e) {
            cause.addSuppressed(e);
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private Output post(String path, Object body, Deadline limit) {
        return NodeApi.read(api.send("POST", sessions + path, body, limit), Output.class);
    }
}
