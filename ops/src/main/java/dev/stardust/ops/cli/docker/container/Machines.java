package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates, holds and removes the VMs of containers, and renews those that expire. The caller holds the container's lock. */
final class Machines {
    private static final Logger LOG = LoggerFactory.getLogger(Machines.class);

    private final Scope scope;
    private final ApiClient client;
    private final GuestDefaults defaults;
    private final Images images;
    private final Containers containers;
    private final VmRequests requests;
    private final Set<String> expiring = ConcurrentHashMap.newKeySet();
    private volatile BooleanSupplier freeCapacity = () -> false;

    Machines(Scope scope, GuestDefaults defaults, Images images, VmRequests requests, Containers containers) {
        this.containers = containers;
        this.scope = scope;
        client = scope.client();
        this.defaults = defaults;
        this.images = images;
        this.requests = requests;
    }

    /** Returns the translation's warnings, or fails for a setting that cannot work. */
    List<String> check(Container container) throws IOException {
        HostAbilities hosts = HostAbilities.of(scope);
        return requests.check(container, hosts, hosts.choosesContainer(defaults));
    }

    /** Runs the steps that create a container's VM. The records let the next gateway discard a VM that is incomplete. */
    void provision(Container container, Containers.Step steps) throws IOException {
        discard(container);
        container.hasVm = true;
        containers.save(container);
        try {
            steps.run();
        } catch (IOException | RuntimeException e) {
            try {
                discard(container);
            } catch (CliException later) {
                e.addSuppressed(later);
            }
            throw e;
        }
        container.provisioned = true;
        containers.save(container);
    }

    /** Removes what remains of an incomplete VM. */
    void discard(Container container) {
        if (container.hasVm) {
            remove(container.vm);
            container.hasVm = false;
            containers.save(container);
        }
    }

    /** Creates the container's VM with its command held. */
    void create(Container container) throws IOException {
        HostAbilities hosts = HostAbilities.of(scope);
        boolean asContainer = hosts.choosesContainer(defaults);
        try {
            boot(container, requests.of(container, hosts, asContainer));
        } catch (CliException e) {
            // Containers refuse some images and volumes that VMs accept, and need more of their host.
            if (!asContainer
                    || defaults.runtime() != GuestDefaults.Isolation.auto
                    || e.isConnectionFailure()
                    || !Set.of(CliException.REFUSED, CliException.USAGE, CliException.INTERNAL)
                            .contains(e.exitCode())) {
                throw e;
            }
            LOG.info("{} starts as a VM, because it cannot run as a container: {}", container.name, e.getMessage());
            remove(container.vm);
            boot(container, requests.of(container, hosts, false));
        }
    }

    /** Boots the image that the container was created from, even if another image has its name by now. */
    void boot(Container container, ObjectNode vm) {
        run(vm.put("image", images.require(container.imageId).name()).put(Vms.HOLD, true));
    }

    /** Sends {@code POST /vms}. A failure may leave the VM behind. */
    void run(ObjectNode vm) {
        withCapacity(() -> runIfItFits(vm), () -> remove(vm.path("name").asText()));
    }

    /** Boots a stopped VM with its command held. */
    void startHeld(String vm) {
        withCapacity(() -> client.askWith(Vms.HOLD + "=true", Vms.START, null, vm), () -> {});
    }

    private void withCapacity(Runnable request, Runnable undo) {
        try {
            request.run();
        } catch (CliException e) {
            if (e.exitCode() != CliException.REFUSED || !freeCapacity.getAsBoolean()) {
                throw e;
            }
            undo.run();
            request.run();
        }
    }

    /** @param action is called when the cluster refuses a VM, and returns whether it has removed others */
    void freeCapacityWith(BooleanSupplier action) {
        freeCapacity = action;
    }

    /** Like {@link #run}, but frees no capacity. */
    void runIfItFits(ObjectNode vm) {
        if (vm.has("ttlS")) {
            expiring.add(vm.path("name").asText());
        }
        Jobs.result(client, Vms.RUN, vm, "");
    }

    /** Returns empty if the cluster has no such VM. */
    Optional<JsonNode> describe(String vm) {
        try {
            return Optional.of(client.tree(Vms.GET, null, "", vm));
        } catch (CliException e) {
            if (e.exitCode() == CliException.NOT_FOUND) {
                return Optional.empty();
            }
            throw e;
        }
    }

    /** Shuts the guest down. A negative time selects the VM's own. */
    void stop(String vm, int seconds) {
        Jobs.result(client, Vms.GRACEFUL_STOP, null, seconds < 0 ? "" : Vms.TIME + "=" + seconds, vm);
    }

    /** A VM whose removal fails is left to expire. */
    void remove(String vm) {
        endRenewals(vm);
        scope.remove(Vms.REMOVE, "force=true", vm);
    }

    void endRenewals(String vm) {
        expiring.remove(vm);
    }

    void renewAll() {
        for (String vm : expiring) {
            try {
                client.ask(Vms.TTL, new Vms.Ttl(defaults.ttlS()), vm);
            } catch (CliException e) {
                LOG.info("cannot renew VM {}: {}", vm, e.getMessage());
            }
        }
    }
}
