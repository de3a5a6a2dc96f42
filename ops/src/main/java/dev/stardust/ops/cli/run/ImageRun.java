package dev.stardust.ops.cli.run;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.RunErrors;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.cli.terminal.SignalTrap;
import dev.stardust.ops.cli.vm.VmExit;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.Map;

/**
 * Implements a foreground {@code stardust run IMAGE}: starts the VM and stays attached to its command until that exits.
 */
final class ImageRun {
    private static final RetryPolicy REMOVE_WAIT = RetryPolicy.FAST.withinSeconds(60);

    private final ApiClient client;
    private final Map<String, Object> vm;
    private final String name;
    private final boolean terminal;
    private final boolean input;
    private final boolean remove;
    private final PrintWriter err;
    private final SessionClient session;
    private volatile int stopped = -1;
    private String job;
    private boolean planned;

    /**
     * @param vm the API request for the VM
     * @param remove whether to remove the VM when the command exits
     */
    ImageRun(
            ApiClient client,
            Map<String, Object> vm,
            boolean terminal,
            boolean input,
            boolean remove,
            PrintWriter err) {
        this.client = client;
        this.vm = vm;
        this.name = vm.get("name").toString();
        this.terminal = terminal;
        this.input = input;
        this.remove = remove;
        this.err = err;
        this.session = new SessionClient(client, name);
    }

    /** Runs the command to completion and returns its exit code. */
    int run() throws IOException {
        requireNew();
        try (SignalTrap signals = new SignalTrap()) {
            signals.to(number -> stopped = 128 + number);
            try {
                SessionClient.End end = GuestSessions.runSession(
                        session,
                        Map.of("stdin", input, "expected", true),
                        terminal,
                        input,
                        true,
                        order -> begin(order, signals),
                        this::requireJob);
                int code = code(end);
                // After a broken session, the command may still be running.
                if (!remove && !session.detached() && (end.error().isEmpty() || code != GuestSessions.OWN_FAILURE)) {
                    VmExit.await(client, name);
                }
                return code;
            } catch (StoppedException e) {
                return stopped;
            } catch (CliException e) {
                return codeInstead(e);
            } finally {
                if (remove && job != null) {
                    remove();
                }
            }
        }
    }

    /** The user interrupted the CLI before the command started. */
    private static final class StoppedException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Fails if the name is taken, so that an unrelated VM is never attached to or removed. */
    private void requireNew() {
        if (name.isEmpty()) {
            throw new CliException(CliException.USAGE, "--name is empty: give a name, or omit the option");
        }
        try {
            client.get("/vms/" + ApiClient.escape(name));
        } catch (CliException e) {
            if (e.exitCode() == CliException.NOT_FOUND) {
                return;
            }
            throw e;
        }
        throw new CliException(
                CliException.CONFLICT,
                "VM " + name + " already exists: choose another --name, or remove it with 'stardust rm " + name
                        + "' (add --force if it is running)");
    }

    /** Opens the session before the guest boots, so that no output is missed. */
    private void begin(Map<String, Object> order, SignalTrap signals) {
        job = RunErrors.withOptionNames(() -> client.post("/vms", vm))
                .path("job")
                .asText();
        for (Retry retry = RetryPolicy.FAST.start(); ; ) {
            if (stopped >= 0) {
                throw new StoppedException();
            }
            try {
                session.begin(order);
                signals.to(number -> {
                    if (!session.started()) {
                        stopped = 128 + number;
                    }
                    session.signal(number);
                });
                // The plan has the host's warnings about a container.
                while (vm.containsKey("runtime") && !planned && stopped < 0) {
                    requireJob();
                    if (!planned) {
                        retry.pause();
                    }
                }
                return;
            } catch (CliException e) {
                if (e.exitCode() != CliException.NOT_FOUND) {
                    throw e;
                }
                requireJob();
                retry.pause();
            }
        }
    }

    /** Prints a warning unless it is null. */
    static void warn(String warning, PrintWriter err) {
        if (warning != null) {
            err.println("stardust: " + warning);
            err.flush();
        }
    }

    /** Throws if the job that starts the VM has failed. */
    private void requireJob() {
        JsonNode state = client.get("/jobs/" + ApiClient.escape(job));
        if (!planned && state.path("result").has("changes")) {
            planned = true;
            warn(state.at("/result/changes/0/warning").textValue(), err);
        }
        if (state.path("state").asText().equals("failed")) {
            throw CliException.of(state);
        }
    }

    /** Returns the exit code. If the session broke because the VM stopped, the VM's recorded exit code is used. */
    private int code(SessionClient.End end) {
        if (end.error().isEmpty() || stopped >= 0) {
            return end.code();
        }
        int known = codeOfVm();
        // If the codes match, the error explains why the command did not start.
        return known >= 0 && known != end.code() ? known : GuestSessions.code(end, err);
    }

    /** Returns the exit code of a command that exited before the session could attach. */
    private int codeInstead(CliException failure) {
        int known = job == null || failure.exitCode() == CliException.CONFLICT ? -1 : codeOfVm();
        if (known < 0) {
            throw failure;
        }
        err.println(
                "stardust: the command exited before its output could be attached: see 'stardust logs " + name + "'");
        err.flush();
        return known;
    }

    /** Returns the exit code of the VM's command, or -1 if it is unknown. */
    private int codeOfVm() {
        try {
            return client.get("/vms/" + ApiClient.escape(name)).path("exitCode").asInt(-1);
        } catch (CliException e) {
            return -1;
        }
    }

    private void remove() {
        try {
            REMOVE_WAIT.await(() -> session.started()
                    || !client.get("/jobs/" + ApiClient.escape(job))
                            .path("state")
                            .asText()
                            .equals("running"));
            client.delete("/vms/" + ApiClient.escape(name) + "?force=true");
        } catch (CliException e) {
            if (e.exitCode() != CliException.NOT_FOUND) {
                err.println("stardust: VM " + name + " could not be removed: " + e.getMessage());
                err.flush();
            }
        }
    }
}
