package dev.stardust.vm.worker.qemu;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.vm.spec.network.PortForward;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes host ports for a guest on QEMU's user network. The ports open only when the guest starts running, because
 * the VM's previous machine on the same host may hold them until then.
 */
final class PortForwards {
    private static final Logger LOG = LoggerFactory.getLogger(PortForwards.class);
    private static final long TIMEOUT_MS = 10_000;
    private static final RetryPolicy WHILE_IN_USE = RetryPolicy.POLL.attempts(300);

    private final QemuSpec spec;
    private final Monitor monitor;

    PortForwards(QemuSpec spec, Monitor monitor) {
        this.spec = spec;
        this.monitor = monitor;
    }

    /** Opens all ports, or throws if one cannot be opened. */
    void openNow() {
        open(rules());
    }

    /** Opens the ports of a network interface. They close when its backend is deleted. */
    void open(List<String> rules) {
        for (String rule : rules) {
            String answer = add(rule);
            if (!answer.isEmpty()) {
                throw new MachineException(
                        "cannot publish a port: check whether it is already in use on this host. QEMU reported: "
                                + answer);
            }
        }
    }

    /** Opens the ports in the background, retrying for 30 seconds. */
    void openWhenFree() {
        List<String> rules = rules();
        if (rules.isEmpty()) {
            return;
        }
        Background.shared().run("ports-" + spec.machine().name(), () -> keepTrying(rules));
    }

    private void keepTrying(List<String> rules) {
        List<String> left = new ArrayList<>(rules);
        try {
            WHILE_IN_USE.awaitInterruptibly(() -> {
                left.removeIf(rule -> add(rule).isEmpty());
                return left.isEmpty();
            });
            if (!left.isEmpty()) {
                LOG.warn(
                        "VM {}: cannot publish these ports, because they are in use on this host: {}",
                        spec.machine().name(),
                        left);
            }
        } catch (MachineException e) {
            LOG.debug(
                    "VM {} exited before its ports became free", spec.machine().name());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** See {@link QemuMachine#publishPorts}. Ports that are in the wanted state already are skipped. */
    void setDirect(boolean open) {
        for (String rule : rules()) {
            if (open) {
                add(rule);
            } else if (!rule.contains(":" + PortForward.RELAY_ADDRESS + ":")) {
                monitor.executeHmp("hostfwd_remove " + rule.substring(0, rule.lastIndexOf('-')), TIMEOUT_MS);
            }
        }
    }

    private List<String> rules() {
        return spec.parts().stream().flatMap(part -> part.forwards().stream()).toList();
    }

    /** Returns QEMU's error message, or an empty string on success. */
    private String add(String rule) {
        return monitor.executeHmp("hostfwd_add " + rule, TIMEOUT_MS);
    }
}
