package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.tools.copy.AgentCommand;
import dev.stardust.ops.tools.copy.Pieces;
import dev.stardust.ops.upgrade.OldAgents;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Runs the guest agent's binary as a command inside a VM, to pack or unpack files for {@code stardust cp}. */
public final class GuestProgram implements AgentCommand.Program {
    /** In a process forked by the agent, this path is the agent's binary, wherever that is installed. */
    public static final String ITSELF = "/proc/self/exe";

    private static final int BUFFER_BYTES = 256 << 10;

    private final String vm;
    private final SessionClient session;
    private final OutputStream input;
    private final Pieces written = new Pieces(false);
    private final InputStream output = new BufferedInputStream(written.input(), BUFFER_BYTES);
    private final ByteArrayOutputStream errors = new ByteArrayOutputStream();
    private final CompletableFuture<SessionClient.End> end = new CompletableFuture<>();

    /** The guest agent is too old to pack and unpack files. */
    static final class TooOldException extends IOException {
        private static final long serialVersionUID = 1L;
    }

    private GuestProgram(String vm, SessionClient session) {
        this.vm = vm;
        this.session = session;
        this.input = session.input();
    }

    public static GuestProgram start(ApiClient client, String vm, List<String> arguments) {
        List<String> command = new ArrayList<>(List.of(ITSELF));
        command.addAll(arguments);
        SessionClient session = new SessionClient(client, vm);
        session.begin(Map.of("command", command, "stdin", true));
        GuestProgram program = new GuestProgram(vm, session);
        Thread reader = new Thread(program::read, "output");
        reader.setDaemon(true);
        reader.start();
        return program;
    }

    /** Wraps a command so that it starts in the background and the session ends as soon as it runs. */
    static List<String> inBackground(List<String> command) {
        List<String> all = new ArrayList<>(List.of(ITSELF, "--behind"));
        all.addAll(command);
        return all;
    }

    private void read() {
        try {
            end.complete(session.writeTo(written, errors, () -> {}));
        } catch (IOException | RuntimeException e) {
            end.completeExceptionally(e);
        } finally {
            written.close();
        }
    }

    @Override
    public OutputStream input() {
        return input;
    }

    @Override
    public InputStream output() {
        return output;
    }

    @Override
    public String end() throws IOException {
        SessionClient.End how;
        try {
            how = end.get();
        } catch (ExecutionException e) {
            return String.valueOf(e.getCause().getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
        String said = errors.toString(StandardCharsets.UTF_8).strip();
        if (OldAgents.lackedOption(said)) {
            throw new TooOldException();
        }
        if (how.code() == 0 && how.error().isEmpty()) {
            return "";
        }
        return "in VM " + vm + ": "
                + (!how.error().isEmpty()
                        ? how.error()
                        : said.isEmpty() ? "the guest agent exited with code " + how.code() : said);
    }

    @Override
    public void close() {
        if (!end.isDone()) {
            session.detach(1);
        }
    }
}
