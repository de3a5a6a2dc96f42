package dev.stardust.ops.cli.docker.container;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Notices when the VMs of containers change, with one request for all of them. */
record Monitor(ApiClient client, Containers containers, Lifecycle lifecycle) {
    private static final Logger LOG = LoggerFactory.getLogger(Monitor.class);

    void poll() {
        List<Container> known =
                containers.all().stream().filter(each -> each.hasVm).toList();
        if (known.isEmpty()) {
            return;
        }
        Map<String, Vms.Vm> vms =
                Stream.of(client.ask(Vms.LIST, null)).collect(Collectors.toMap(Vms.Vm::name, vm -> vm));
        for (Container container : known) {
            try {
                if (needsDetails(container, vms.get(container.vm))) {
                    lifecycle.refresh(container);
                }
            } catch (IOException | CliException e) {
                LOG.info("cannot update container {}: {}", container.name, e.getMessage());
            }
        }
    }

    private static boolean needsDetails(Container container, Vms.Vm now) {
        Vms.Vm before = container.report;
        if (now == null || before == null) {
            return true;
        }
        boolean settled = StoppedStates.has(now.state())
                ? !container.active() && !container.removesItself()
                : container.active() && container.error.isEmpty();
        return !settled || !now.state().equals(before.state()) || !Objects.equals(now.health(), before.health());
    }
}
