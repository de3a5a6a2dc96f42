package dev.stardust.vm.machine;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.hypervisor.memory.ProcessMemory;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.network.HostGateway;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.overlay.ClusterNetwork;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Creates the network interfaces that a VM's spec requests, and reports the addresses that they were given. */
public final class VmNetworks {
    private final HostNetwork network;
    private final BlockingTasks waiting = new BlockingTasks(Background.shared().executor("cluster-network"));
    private volatile Optional<ClusterNetwork> cluster = Optional.empty();

    public VmNetworks(HostNetwork network) {
        this.network = network;
    }

    public void enable(ClusterNetwork service) {
        cluster = Optional.of(service);
    }

    public Optional<ClusterNetwork> cluster() {
        return cluster;
    }

    /** Runs the calls to the cluster network, which wait for each other and must not fill the node's I/O threads. */
    public BlockingTasks waiting() {
        return waiting;
    }

    /** Creates the host's side of an interface, unless the driver or the cluster network provides it. */
    public void attach(ResolvedSpec spec, int index, DriverProfile driver, BusyPorts busy) throws IOException {
        ResolvedSpec.Nic nic = spec.networks().get(index);
        if (nic.limitMbits() != 0 && !driver.has(Capability.NETWORK_LIMITS)) {
            throw new IOException(
                    "VM " + spec.name()
                            + " has a network bandwidth limit, which QEMU does not support. Remove the limit, or run the VM on KVM");
        }
        if (nic.cluster() == null && !isUserNetwork(nic, driver)) {
            network.attach(
                    spec.name(),
                    index,
                    nic.wanted().withHostGateway(!spec.hostGatewayNames().isEmpty()),
                    nic.address(),
                    busy);
        }
    }

    /** Keeps the NAT bridge and its taps for a while, so that the next short-lived machine can reuse them. */
    public void linger() {
        network.linger();
    }

    public LinkLocal linkLocal() {
        return network.linkLocal();
    }

    private static boolean isUserNetwork(ResolvedSpec.Nic nic, DriverProfile driver) {
        return nic.usesNat() && driver.has(Capability.USER_NETWORK);
    }

    /** Returns the attached interfaces that QEMU's user network serves. */
    List<ResolvedSpec.Nic> userNetworks(ResolvedSpec spec, DriverProfile driver) {
        return spec.attachedNetworks().stream()
                .map(spec.networks()::get)
                .filter(nic -> isUserNetwork(nic, driver))
                .toList();
    }

    /** Returns the TCP ports that QEMU opens for these interfaces. */
    Set<Integer> tcpPorts(String vm, List<ResolvedSpec.Nic> userNetworks) {
        return userNetworks.stream()
                .flatMap(nic -> network.relays().inner(vm, nic.ports()).stream())
                .filter(port -> !port.isUdp())
                .map(PortForward::hostPort)
                .collect(Collectors.toSet());
    }

    /** Returns the interfaces for a worker, after {@link #attach}. */
    public List<Nic> describe(ResolvedSpec spec, DriverProfile driver) {
        List<Nic> nics = new ArrayList<>(Collections.nCopies(spec.networks().size(), Nic.DETACHED));
        for (int i : spec.attachedNetworks()) {
            ResolvedSpec.Nic nic = spec.networks().get(i);
            if (isUserNetwork(nic, driver)) {
                nics.set(
                        i,
                        Nic.madeUp(
                                        i,
                                        GuestAddresses.userMac(spec, i),
                                        nic.mtu(),
                                        network.relays().inner(spec.name(), nic.ports()))
                                .onSubnet(GuestAddresses.userSubnet(spec, i))
                                .withHostAddress(
                                        spec.hostGatewayNames().isEmpty()
                                                ? null
                                                : HostGateway.hostAddress(spec.name())
                                                        .orElse(null)));
            } else {
                GuestNic made = find(spec, i, driver);
                nics.set(i, new Nic(made.tap(), made.socket(), made.mac(), made.mtu(), nic.limitMbits()));
            }
        }
        return nics;
    }

    private Stream<GuestNic> nics(String vm, int clusterMtu, boolean tap) {
        return Stream.concat(
                cluster.flatMap(service -> service.nic(vm, clusterMtu, tap)).stream(),
                network.nics().stream().filter(nic -> nic.vm().equals(vm)));
    }

    private GuestNic find(ResolvedSpec spec, int index, DriverProfile driver) {
        String vm = spec.name();
        return nics(vm, spec.networks().get(index).mtu(), !driver.has(Capability.TAKES_VETH))
                .filter(nic -> nic.index() == index)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException(
                        "the host has lost interface " + Shape.network(index) + " of VM " + vm + ": restart the VM"));
    }

    /** Returns the IP configuration of an attached interface in the guest agent's format. */
    public String address(ResolvedSpec spec, int index, DriverProfile driver) {
        return isUserNetwork(spec.networks().get(index), driver)
                ? GuestAddresses.userAddress(spec, index)
                : address(find(spec, index, driver));
    }

    private String address(GuestNic nic) {
        if (nic.address() == null) {
            return GuestAddresses.DHCP;
        }
        boolean onCluster = nic.index() == 0
                && cluster.filter(service -> service.isAttached(nic.vm())).isPresent();
        return nic.address() + "," + nic.gateway() + "," + nic.gateway()
                + (onCluster ? "," + ClusterInterface.SEARCH_DOMAIN : "");
    }

    /** Returns the interfaces that the host has created for a VM. */
    public GuestAddresses of(String vm) {
        List<GuestNic> nics = nics(vm, ClusterInterface.DEFAULT_MTU, true)
                .sorted(Comparator.comparing(GuestNic::index))
                .toList();
        return nics.isEmpty()
                ? GuestAddresses.NONE
                : new GuestAddresses(
                        nics.stream().map(GuestNic::mac).toList(),
                        address(nics.get(0)),
                        nics.stream().skip(1).collect(Collectors.toMap(GuestNic::mac, this::address)));
    }

    /** Removes the host's side of the interfaces that the spec does not attach. */
    public void retain(ResolvedSpec spec) {
        network.detachExcept(spec.name(), spec.attachedNetworks());
        network.relays().retain(spec.name(), spec.hostPorts());
    }

    /** Returns why the VM's network does not work, or an empty string. */
    public String warning(String vm) {
        return network.complaint(vm);
    }

    /** Returns the spec with the addresses that its interfaces were given. */
    public ResolvedSpec withAddresses(ResolvedSpec spec) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>(spec.networks());
        for (GuestNic nic : network.nics()) {
            if (nic.vm().equals(spec.name()) && nic.index() < nics.size()) {
                nics.set(nic.index(), nics.get(nic.index()).made(nic));
            }
        }
        return spec.withNetworks(nics);
    }

    /** Returns the bytes of memory that the VM's network helper processes use. */
    public long memory(String vm) {
        long bytes = 0;
        for (ProcessHandle program : network.programs(vm)) {
            bytes += ProcessMemory.orNone(program.pid()).otherBytes();
        }
        return bytes;
    }

    public void detach(String vm) throws IOException {
        network.detach(vm);
    }
}
