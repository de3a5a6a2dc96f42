package dev.stardust.ops.cli.node;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.local.Polling;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;

/** Boots a small Linux on each hypervisor of a host for {@code stardust doctor}, and removes the VM again. */
final class BootCheck {
    /** On a KVM that failed the node's probe, Linux usually hangs. A working KVM needs only a few seconds. */
    private static final int UNFIT_KVM_TIMEOUT_S = 10;

    private static final int REMOVE_TIMEOUT_MS = 60_000;

    private final ApiClient client;
    private final Nodes.Self host;
    private final int timeoutS;
    private final String up;

    /** @param up the {@code stardust up} command for the host */
    BootCheck(ApiClient client, Nodes.Self host, int timeoutS, String up) {
        this.client = client;
        this.host = host;
        this.timeoutS = timeoutS;
        this.up = up;
    }

    List<Finding> run() {
        if (!UpCommand.hasImage(client)) {
            return List.of(Finding.warning("boot", "not checked: there is no image " + UpCommand.IMAGE, up));
        }
        List<Finding> findings = new ArrayList<>();
        if (host.hypervisors().kvm().usable()) {
            findings.add(check("kvm"));
        }
        if (host.hypervisors().qemu().usable()) {
            findings.add(check("qemu"));
        }
        return findings;
    }

    private Finding check(String hypervisor) {
        String failure = boot(hypervisor);
        return !failure.isEmpty() && isDrained()
                ? Finding.warning("boot-" + hypervisor, "not checked: " + failure, "stardust node ready " + host.name())
                : judge(hypervisor, failure);
    }

    private boolean isDrained() {
        try {
            client.ask(Nodes.DRAINING, null, host.name());
            return true;
        } catch (CliException notDrained) {
            return false;
        }
    }

    /** @param failure why Linux did not boot, or an empty string if it did */
    Finding judge(String hypervisor, String failure) {
        String check = "boot-" + hypervisor;
        if (failure.isEmpty()) {
            return Finding.ok(check, "Linux boots and runs a command");
        }
        if (hypervisor.equals("qemu")) {
            boolean emulated = host.hypervisors().qemu().accelerator().equals("tcg");
            return Finding.error(
                    check,
                    "Linux does not boot on QEMU: " + failure,
                    emulated
                            ? "stardust run --name boot-test --hypervisor qemu --host " + host.name()
                                    + " busybox true; stardust logs boot-test"
                            : up + " --accel tcg");
        }
        String message = "Linux does not boot on Stardust's VMM: " + failure + ". ";
        String fix = up + " --hypervisor qemu";
        return host.hypervisors().linux().equals("qemu")
                ? Finding.warning(
                        check,
                        message + "Linux guests already fall back to QEMU"
                                + (host.hypervisors().kvm().linux() ? "" : "; the fix makes all guests use it"),
                        // After a failed self-test, --hypervisor qemu would also take KVM from QEMU.
                        host.hypervisors().kvm().linux()
                                ? "stardust doctor --report stardust-report.txt  # attach the file to a bug report"
                                : fix)
                : Finding.error(
                        check,
                        message
                                + "Fall back to QEMU for one VM with 'stardust run --hypervisor qemu', or to its emulation for all VMs with the fix",
                        fix);
    }

    private String boot(String hypervisor) {
        String name = "doctor-" + UUID.randomUUID().toString().substring(0, 8);
        AtomicReference<JsonNode> job = new AtomicReference<>();
        ShutdownHook hook;
        try {
            hook = ShutdownHook.add("remove-doctor-vm", () -> remove(name, job));
        } catch (IllegalStateException e) {
            return "interrupted";
        }
        try {
            synchronized (this) {
                job.set(client.post(
                        "/vms",
                        Map.of(
                                "name",
                                name,
                                "image",
                                UpCommand.IMAGE,
                                "host",
                                host.name(),
                                "hypervisor",
                                hypervisor,
                                "command",
                                List.of("true"),
                                // A fixed MAC address rules out a cached boot, which would skip the kernel's start.
                                "networks",
                                List.of(Map.of(
                                        "type",
                                        "nat",
                                        "mac",
                                        "02:53:"
                                                + name.substring("doctor-".length())
                                                        .replaceAll("..(?!$)", "$0:"))))));
            }
            boolean unfit =
                    hypervisor.equals("kvm") && !host.hypervisors().kvm().linux();
            return awaitExit(name, job.get(), unfit ? Math.min(timeoutS, UNFIT_KVM_TIMEOUT_S) : timeoutS);
        } catch (CliException e) {
            return e.getMessage();
        } finally {
            remove(name, job);
            hook.remove();
        }
    }

    private String awaitExit(String name, JsonNode job, int limitS) {
        Retry retry = RetryPolicy.everyMs(200).withinSeconds(limitS).start();
        do {
            JsonNode state = state(job);
            if (state.path("state").asText().equals("failed")) {
                return state.path("message").asText();
            }
            if (!state.path("state").asText().equals("running")) {
                JsonNode vm = client.get("/vms/" + name);
                if (StoppedStates.has(vm.path("state").asText())) {
                    return vm.path("exitCode").asInt(-1) == 0
                            ? ""
                            : "the VM is " + vm.path("state").asText() + " ("
                                    + vm.path("reason").asText() + ")";
                }
            }
        } while (retry.pause());
        return "the guest did not finish within " + limitS + " s";
    }

    private JsonNode state(JsonNode job) {
        return client.get("/jobs/" + ApiClient.escape(job.path("job").asText()));
    }

    /** Repeats while the job runs, because the job may not have created the VM yet. */
    private synchronized void remove(String name, AtomicReference<JsonNode> job) {
        JsonNode started = job.getAndSet(null);
        try {
            Polling.await(
                    "VM " + name + " is removed", REMOVE_TIMEOUT_MS, () -> started == null || tryRemove(name, started));
        } catch (IllegalStateException e) {
            CliContext.current()
                    .err()
                    .println("stardust: " + e.getMessage() + ". Run 'stardust rm --force " + name + "'");
        }
    }

    private boolean tryRemove(String name, JsonNode job) {
        boolean finished = !state(job).path("state").asText().equals("running");
        try {
            client.delete("/vms/" + name + "?force=true");
        } catch (CliException e) {
            if (e.exitCode() != CliException.NOT_FOUND) {
                throw e;
            }
        }
        return finished;
    }
}
