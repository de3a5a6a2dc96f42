package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A VM's hotplug limits and topology, as the user chose them. Unlike {@link Hardware}, they outlast a boot.
 *
 * @param maxCpus the most vCPUs that the VM can have without a restart; 0 for the default
 * @param maxMemoryMib the same limit for memory; 0 for the default
 * @param sockets the number of CPU sockets, each of which is a NUMA node
 * @param socketCpus the vCPUs of each socket; empty to distribute them evenly
 * @param nodeMemoryMib the memory of each NUMA node; empty to put all memory on node 0
 * @param detached the disks and network interfaces that the guest does not see. They keep their positions in the spec,
 *     so that the later ones keep their names
 */
@RunsIn(BOTH)
public record Shape(
        int maxCpus,
        int maxMemoryMib,
        int sockets,
        List<Integer> socketCpus,
        List<Integer> nodeMemoryMib,
        List<String> detached) {
    public static final Shape DEFAULT = builder().build();

    public Shape {
        socketCpus = List.copyOf(socketCpus);
        nodeMemoryMib = List.copyOf(nodeMemoryMib);
        detached = detached.stream().sorted().distinct().toList();
    }

    /** Returns the name of a VM's disk, which is also its serial number. */
    public static String disk(int index) {
        return "disk-" + index;
    }

    /** Returns the name of a VM's network interface. */
    public static String network(int index) {
        return "net-" + index;
    }

    public boolean isAttached(String device) {
        return !detached.contains(device);
    }

    /** Returns the vCPUs of each socket for a VM with that many in total. */
    public List<Integer> cpusPerSocket(int cpus) {
        return socketCpus.isEmpty()
                ? IntStream.range(0, sockets)
                        .mapToObj(socket -> (cpus + sockets - 1 - socket) / sockets)
                        .toList()
                : socketCpus;
    }

    /** Returns the memory of each NUMA node for a VM with that much in total. */
    public List<Integer> memoryPerNode(int memoryMib) {
        return nodeMemoryMib.isEmpty()
                ? IntStream.range(0, sockets)
                        .mapToObj(node -> node == 0 ? memoryMib : 0)
                        .toList()
                : nodeMemoryMib;
    }

    public Shape withSocketCpus(List<Integer> counts) {
        return toBuilder().socketCpus(counts).build();
    }

    public Shape withNodeMemory(List<Integer> sizesMib) {
        return toBuilder().nodeMemoryMib(sizesMib).build();
    }

    public Shape withAttached(String device, boolean attached) {
        List<String> others = new ArrayList<>(detached);
        others.remove(device);
        if (!attached) {
            others.add(device);
        }
        return toBuilder().detached(others).build();
    }

    /** Returns the fields of a deployment file in which two shapes differ. */
    public List<String> differences(Shape other) {
        Stream<String> settings = Map.of(
                        "maxCpus", maxCpus == other.maxCpus,
                        "maxMemory", maxMemoryMib == other.maxMemoryMib,
                        "sockets", sockets == other.sockets,
                        "cpus", socketCpus.equals(other.socketCpus),
                        "memory", nodeMemoryMib.equals(other.nodeMemoryMib))
                .entrySet()
                .stream()
                .filter(same -> !same.getValue())
                .map(Map.Entry::getKey);
        Stream<String> devices = Stream.concat(detached.stream(), other.detached.stream())
                .filter(device -> isAttached(device) != other.isAttached(device))
                .map(device -> device.startsWith("disk-") ? "disks" : "networks");
        return Stream.concat(settings, devices).sorted().distinct().toList();
    }

    /** Returns a builder with the defaults. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns a builder with the values of this record. */
    public Builder toBuilder() {
        return builder()
                .maxCpus(maxCpus)
                .maxMemoryMib(maxMemoryMib)
                .sockets(sockets)
                .socketCpus(socketCpus)
                .nodeMemoryMib(nodeMemoryMib)
                .detached(detached);
    }

    /** Creates and copies this record. */
    public static final class Builder {
        private int maxCpus;
        private int maxMemoryMib;
        private int sockets = 1;
        private List<Integer> socketCpus = List.of();
        private List<Integer> nodeMemoryMib = List.of();
        private List<String> detached = List.of();

        private Builder() {}

        public Builder maxCpus(int value) {
            maxCpus = value;
            return this;
        }

        public Builder maxMemoryMib(int value) {
            maxMemoryMib = value;
            return this;
        }

        public Builder sockets(int value) {
            sockets = value;
            return this;
        }

        public Builder socketCpus(List<Integer> value) {
            socketCpus = value;
            return this;
        }

        public Builder nodeMemoryMib(List<Integer> value) {
            nodeMemoryMib = value;
            return this;
        }

        public Builder detached(List<String> value) {
            detached = value;
            return this;
        }

        public Shape build() {
            return new Shape(maxCpus, maxMemoryMib, sockets, socketCpus, nodeMemoryMib, detached);
        }
    }
}
