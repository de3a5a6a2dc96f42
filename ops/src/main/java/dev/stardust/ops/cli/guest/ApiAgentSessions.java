package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.resource.Guests.Input;
import dev.stardust.ops.tools.ssh.AgentSessions;
import dev.stardust.ops.upgrade.OldAgents;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/** Runs the guest agent's binary for the SSH server and the port forwarder, through the node's exec sessions. */
public record ApiAgentSessions(ApiClient client, String vm) implements AgentSessions {
    @Override
    public Session start(List<String> arguments, Map<String, String> variables, int columns, int rows)
            throws IOException {
        List<String> command = new ArrayList<>(List.of(GuestProgram.ITSELF));
        command.addAll(arguments);
        SessionClient session = new SessionClient(client, vm);
        try {
            session.begin(
                    Map.of("command", command, "env", variables, "columns", columns, "rows", rows, "stdin", true));
        } catch (CliException e) {
            throw failure(e);
        }
        return new ApiSession(session);
    }

    @Override
    public String explain(String stderr) {
        return OldAgents.lackedOption(stderr)
                ? "the guest agent of VM " + vm + " is too old for SSH and port forwarding. Run 'stardust restart " + vm
                        + "' to update it, or use 'stardust exec' and 'stardust cp'"
                : "in VM " + vm + ": " + Printable.of(stderr);
    }

    private static IOException failure(CliException cause) {
        return new IOException(Printable.of(cause.getMessage()), cause);
    }

    private final class ApiSession implements Session {
        private final SessionClient session;
        private volatile boolean finished;

        ApiSession(SessionClient session) {
            this.session = session;
        }

        @Override
        public void write(byte[] bytes) throws IOException {
            int most = client.maxPayloadBytes();
            try {
                for (int from = 0; from < bytes.length; from += most) {
                    session.send(Arrays.copyOfRange(bytes, from, Math.min(bytes.length, from + most)));
                }
            } catch (CliException e) {
                throw failure(e);
            }
        }

        @Override
        public void endInput() {
            control(Input.END);
        }

        @Override
        public void resize(int columns, int rows) {
            control(Input.ofSize(columns, rows));
        }

        @Override
        public void signal(int number) {
            control(Input.ofSignal(number));
        }

        @Override
        public void keepAlive() {
            control(Input.of(new byte[0]));
        }

        private void control(Input request) {
            if (!finished) {
                session.quietly(request);
            }
        }

        @Override
        public void kill() {
            if (!finished) {
                session.detach(GuestSessions.OWN_FAILURE);
            }
        }

        @Override
        public int copyOutput(OutputStream out, OutputStream errors) throws IOException {
            try {
                SessionClient.End end = session.writeTo(out, errors, () -> {});
                if (!end.error().isEmpty()) {
                    throw new IOException(Printable.of(end.error()));
                }
                return end.code();
            } catch (CliException e) {
                throw failure(e);
            } finally {
                finished = true;
            }
        }
    }
}
