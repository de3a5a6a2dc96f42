package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.VmLimits;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The guest ports of an image's {@code EXPOSE}, such as {@code 80/tcp}. A VM's entry records them, because its copies and
 * bundles outlive the image.
 */
public final class ExposedPorts {
    private static final Pattern FORM = Pattern.compile("[1-9][0-9]{0,4}(-[1-9][0-9]{0,4})?(/(?i:tcp|udp))?");

    private ExposedPorts() {}

    /** Returns the ports of the image that a VM boots, unchecked. */
    public static List<String> ofImage(VmSpec vm, ClusterState state) {
        return vm.disks().stream()
                .limit(1)
                .flatMap(disk -> state.find(Kind.IMAGES, disk.image()).stream())
                .flatMap(image -> image.config().path("ExposedPorts").propertyStream())
                .map(Map.Entry::getKey)
                .toList();
    }

    /**
     * Keeps only guest ports, so that an image or a bundle cannot choose a host's port or address. One more than a VM can
     * publish is enough to refuse them all.
     *
     * @return null if none are left
     */
    static List<String> valid(List<String> ports) {
        if (ports == null) {
            return null;
        }
        List<String> kept = ports.stream()
                .filter(Objects::nonNull)
                .filter(FORM.asMatchPredicate())
                .distinct()
                .limit(VmLimits.MAX_PORTS + 1)
                .toList();
        return kept.isEmpty() ? null : kept;
    }

    /**
     * Returns the VM with a request for a free port for each exposed port that it does not publish yet.
     *
     * @throws ClusterException USAGE if no port would be published, or too many
     */
    public static VmEntry published(VmEntry vm) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>(vm.spec().networks());
        int index = IntStream.range(0, nics.size())
                .filter(i -> nics.get(i).bridge() == null)
                .findFirst()
                .orElseThrow(
                        () -> refused(
                                vm,
                                "it has no interface with NAT or on a cluster network, and a copy gets none that its original lacks. Omit -P, or run the image with --net nat"));
        if (vm.exposedPorts() == null) {
            throw refused(
                    vm,
                    "its image exposes no TCP or UDP port, or its original was created by Stardust 0.4. Name each port instead, as in '-p 5432'");
        }
        List<PortForward> named = vm.spec().publishedPorts();
        List<PublishedPort> all = Stream.concat(
                        nics.get(index).published().stream(),
                        vm.exposedPorts().stream()
                                .flatMap(text -> parse(vm, text).stream())
                                .distinct()
                                .filter(port -> named.stream()
                                        .noneMatch(other ->
                                                other.guestPort() == port.guestPort() && other.isUdp() == port.isUdp()))
                                .map(port -> new PublishedPort(port, false)))
                .toList();
        if (Math.max(all.size(), vm.exposedPorts().size()) > VmLimits.MAX_PORTS) {
            throw refused(
                    vm,
                    "it would have more than " + VmLimits.MAX_PORTS
                            + " ports. Name those that you need, as in '-p 5432'");
        }
        nics.set(index, nics.get(index).publishing(all));
        return vm.with(vm.spec().withNetworks(nics));
    }

    private static List<PortForward> parse(VmEntry vm, String text) {
        try {
            return PortForward.parse(text);
        } catch (IllegalArgumentException e) {
            throw refused(
                    vm, "its image exposes the invalid port " + text + ". Name each port instead, as in '-p 5432'");
        }
    }

    private static ClusterException refused(VmEntry vm, String why) {
        return new ClusterException(
                ErrorCode.USAGE,
                "cannot publish the exposed ports of VM " + vm.spec().name() + ": " + why);
    }
}
