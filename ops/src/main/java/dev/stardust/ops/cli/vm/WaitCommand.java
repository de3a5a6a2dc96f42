package dev.stardust.ops.cli.vm;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.NameLoop;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.io.OutputStream;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "wait",
        mixinStandardHelpOptions = true,
        description = "Wait until VMs stop, and print their exit codes.",
        footer = "stardust wait job-1 job-2")
public final class WaitCommand implements Callable<Integer> {
    private static final long POLL_MS = 200;
    private static final int UNKNOWN = -1;

    @Mixin
    private NodeOptions node;

    @Parameters(paramLabel = "VM", arity = "1..*", description = "Names of the VMs.")
    private List<String> vms;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        ApiClient client = node.client();
        return NameLoop.print(spec, vms, vm -> codeOf(client, vm));
    }

    private static int codeOf(ApiClient client, String vm) throws IOException {
        JsonNode there = client.tree(Vms.GET, null, "", vm);
        int seen = UNKNOWN;
        while (!StoppedStates.has(there.path("state").asText())) {
            if (seen == UNKNOWN && there.path("ready").asBoolean() && there.has("command")) {
                seen = attachForExitCode(client, vm);
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
            try {
                there = client.tree(Vms.GET, null, "", vm);
            } catch (CliException e) {
                // A VM with --rm is already gone, so use the exit code seen while attached.
                if (seen != UNKNOWN && e.exitCode() == CliException.NOT_FOUND) {
                    return seen;
                }
                throw e;
            }
        }
        VmExit.removeIfAutomatic(client, vm, there);
        boolean failed = there.path("state").asText().equals("failed");
        return there.path("exitCode").asInt(seen != UNKNOWN ? seen : failed ? GuestSessions.OWN_FAILURE : 0);
    }

    /**
     * Attaches to the VM's command and returns its exit code, or UNKNOWN if the session breaks, as during a migration.
     */
    private static int attachForExitCode(ApiClient client, String vm) throws IOException {
        SessionClient session = new SessionClient(client, vm);
        try {
            session.begin(Map.of("stdin", false));
            SessionClient.End end =
                    session.writeTo(OutputStream.nullOutputStream(), OutputStream.nullOutputStream(), () -> {});
            return end.error().isEmpty() ? end.code() : UNKNOWN;
        } catch (CliException e) {
            return UNKNOWN;
        }
    }
}
