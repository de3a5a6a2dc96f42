package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Vms;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code stop}, {@code start} and {@code rm}: the same shape, one verb each. */
final class LifecycleCommands {
    private LifecycleCommands() {}

    abstract static class OnVms implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(paramLabel = "VM", arity = "1..*")
        private List<String> vms;

        @Spec
        private CommandSpec spec;

        abstract void apply(ApiClient client, String vm);

        @Override
        public Integer call() {
            ApiClient client = node.client();
            return NameLoop.print(spec, vms, vm -> {
                apply(client, vm);
                return vm;
            });
        }
    }

    @Command(
            name = "stop",
            mixinStandardHelpOptions = true,
            description =
                    "Stop VMs and keep their disks; a VM started with --rm is removed. A running migration is cancelled.")
    static class Stop extends OnVms {
        private static final long POLL_MS = 200;
        private static final Set<String> SHUTTING_DOWN = Set.of("running", "stopping", "outgoing");

        /** What a guest has, after its command has ended, to end all else and write to its disks. */
        private static final int REST_S = 10;

        @Option(
                names = {"-t", "--time", "--timeout"},
                paramLabel = "SECONDS",
                description =
                        "how long the command in the guest may take to end, and a guest without an agent to shut down (default: the"
                                + " VM's --stop-timeout, 10; without an agent it is ended at once)")
        private Integer timeS;

        @Override
        void apply(ApiClient client, String vm) {
            JsonNode there = client.tree(Vms.GET, null, "", vm);
            if (!there.path("remove").asBoolean()) {
                stop(client, vm, there);
                return;
            }
            try {
                stop(client, vm, there);
                // The cluster would do that too, but only after seconds in which its name is taken.
                client.tree(Vms.REMOVE, null, "", vm);
            } catch (CliException e) {
                if (e.exitCode() != CliException.NOT_FOUND && exists(client, vm)) {
                    throw e;
                }
            }
        }

        /** Whoever looks on at it removes it too, and may be first. */
        private static boolean exists(ApiClient client, String vm) {
            return Stream.of(client.ask(Vms.LIST, null))
                    .anyMatch(one -> one.name().equals(vm));
        }

        final void stop(ApiClient client, String vm, JsonNode there) {
            if (there.path("ready").asBoolean()) {
                shutDown(client, vm, timeS == null ? there.path("stopTimeoutS").asInt(REST_S) : timeS);
            } else if (timeS == null || timeS <= 0 || !pressed(client, vm)) {
                client.ask(Vms.STOP, null, vm);
            }
        }

        /** By its agent; it is stopped afterwards however that went. */
        private static void shutDown(ApiClient client, String vm, int limitS) {
            if (limitS > 0) {
                try {
                    client.tree(Vms.SHUT_DOWN, null, Vms.TIME + "=" + limitS, vm);
                    endsWithin(client, vm, limitS + REST_S);
                } catch (CliException e) {
                    // Its agent is gone meanwhile: it is ended as one without.
                }
            }
            client.ask(Vms.STOP, null, vm);
        }

        private boolean pressed(ApiClient client, String vm) {
            client.ask(Vms.POWER_BUTTON, null, vm);
            return endsWithin(client, vm, timeS);
        }

        private static boolean endsWithin(ApiClient client, String vm, int limitS) {
            long beganNs = System.nanoTime();
            while (System.nanoTime() - beganNs < TimeUnit.SECONDS.toNanos(limitS)) {
                String state = client.tree(Vms.GET, null, "", vm).path("state").asText();
                // A guest whose command has ended is "stopping" while it writes all to its disks.
                if (!SHUTTING_DOWN.contains(state)) {
                    return true;
                }
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
            }
            return false;
        }
    }

    @Command(name = "start", mixinStandardHelpOptions = true, description = "Starts stopped VMs again on their host.")
    static final class Start extends OnVms {
        @Override
        void apply(ApiClient client, String vm) {
            client.ask(Vms.START, null, vm);
        }
    }

    @Command(
            name = "restart",
            mixinStandardHelpOptions = true,
            description = "Stops VMs that run, and starts all that are named.")
    static final class Restart extends Stop {
        @Override
        void apply(ApiClient client, String vm) {
            stop(client, vm, client.tree(Vms.GET, null, "", vm));
            try {
                client.ask(Vms.START, null, vm);
            } catch (CliException e) {
                throw new CliException(
                        e.exitCode(), "VM " + vm + " was stopped, but its start failed: " + e.getMessage());
            }
        }
    }

    @Command(
            name = "kill",
            mixinStandardHelpOptions = true,
            description = "Sends a signal to the commands that VMs are there for. A VM ends with its command.")
    static final class Kill extends OnVms {
        private static final String AT_ONCE = "(?i)(SIG)?KILL|9";

        @Option(
                names = {"-s", "--signal"},
                paramLabel = "SIGNAL",
                defaultValue = "KILL",
                description = "its name or number (default: KILL, which also ends VMs that are there for no command)")
        private String signal;

        @Override
        void apply(ApiClient client, String vm) {
            JsonNode there = client.tree(Vms.GET, null, "", vm);
            boolean revived = signal.matches(AT_ONCE)
                    && there.has("restart")
                    && there.path("reason").asText().contains(" follows after ");
            if (RestStates.has(there.path("state").asText()) && !revived) {
                throw new CliException(CliException.CONFLICT, "VM " + vm + " does not run");
            }
            // One whose command was killed would be restarted.
            if (signal.matches(AT_ONCE)
                    && (there.has("restart")
                            || !(there.has("command") && there.path("ready").asBoolean()))) {
                client.ask(Vms.STOP, null, vm);
            } else {
                client.ask(Guests.SIGNAL, new Guests.Signal(signal), vm);
            }
        }
    }

    @Command(name = "rm", mixinStandardHelpOptions = true, description = "Removes VMs and what they wrote.")
    static final class Remove extends OnVms {
        @Option(
                names = {"-f", "--force"},
                description = "Also remove a VM that is running, migrating or on a dead host, and ignore a missing VM.")
        private boolean force;

        @Override
        void apply(ApiClient client, String vm) {
            try {
                client.tree(Vms.REMOVE, null, force ? "force=true" : "", vm);
            } catch (CliException e) {
                if (!force || e.exitCode() != CliException.NOT_FOUND) {
                    throw e;
                }
            }
        }
    }
}
