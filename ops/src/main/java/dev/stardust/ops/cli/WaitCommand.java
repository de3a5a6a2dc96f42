package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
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
        description = "Waits until VMs have ended, and prints what the command of each returned.")
final class WaitCommand implements Callable<Integer> {
    private static final long POLL_MS = 200;
    private static final int UNKNOWN = -1;

    @Mixin
    private NodeOptions node;

    @Parameters(paramLabel = "VM", arity = "1..*")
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
        while (!RestStates.has(there.path("state").asText())) {
            if (seen == UNKNOWN && there.path("ready").asBoolean() && there.has("command")) {
                seen = lookOn(client, vm);
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
            try {
                there = client.tree(Vms.GET, null, "", vm);
            } catch (CliException e) {
                // One that is removed when it ends has nobody else to tell its code.
                if (seen != UNKNOWN && e.exitCode() == CliException.NOT_FOUND) {
                    return seen;
                }
                throw e;
            }
        }
        boolean failed = there.path("state").asText().equals("failed");
        return there.path("exitCode").asInt(seen != UNKNOWN ? seen : failed ? InGuest.OWN_FAILURE : 0);
    }

    /** What the command returns; unknown if it cannot be looked on at to its end, as while its VM moves. */
    private static int lookOn(ApiClient client, String vm) throws IOException {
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
