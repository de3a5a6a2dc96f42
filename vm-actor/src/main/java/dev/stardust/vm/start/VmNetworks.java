package dev.stardust.vm.start;

import dev.stardust.hypervisor.memory.ProcessMemory;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.device.Nic;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.network.GuestNic;
import dev.stardust.vm.network.HostNetwork;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Creates the network interfaces that a VM's spec requests, and reports the addresses that they were given.
 *
 * <p>Internal: not part of the supported API.
 */
public final class VmNetworks {
    private final HostNetwork network;

    public VmNetworks(HostNetwork network) {
        this.network = network;
    }

    /** Creates the interfaces for a VM's machine. */
    List<Nic> attach(String vm, ResolvedSpec spec, boolean qemu) throws IOException {
        List<Nic> nics = new ArrayList<>();
        for (int i = 0; i < spec.networks().size(); i++) {
            ResolvedSpec.Nic nic = spec.networks().get(i);
            if (qemu && nic.limitMbits() != 0) {
                throw new IOException("VM " + vm
                        + " has a network bandwidth limit, which QEMU does not support. Remove the limit, or run the"
                        + " VM on KVM");
            }
            if (qemu && nic.bridge() == null) {
                nics.add(Nic.madeUp(i, GuestAddresses.userMac(spec, i), nic.mtu(), nic.ports()));
                continue;
            }
            GuestNic made = network.attach(vm, i, nic.wanted(), nic.address());
            nics.add(new Nic(made.tap(), made.socket(), made.mac(), made.mtu(), nic.limitMbits()));
        }
        return nics;
    }

    /**
     * Returns the IP configuration of the first interface in the guest agent's format, or null if there is no
     * interface.
     */
    String address(String vm, List<Nic> nics) {
        if (nics.isEmpty()) {
            return null;
        }
        return nics.get(0).isMadeUp() ? GuestAddresses.QEMU_ADDRESS : address(vm);
    }

    /** Returns the interfaces that the host has created for a VM. */
    public GuestAddresses of(String vm) {
        List<String> macs = network.nics().stream()
                .filter(nic -> nic.vm().equals(vm))
                .sorted(Comparator.comparing(GuestNic::index))
                .map(GuestNic::mac)
                .toList();
        return macs.isEmpty() ? GuestAddresses.NONE : new GuestAddresses(macs, address(vm));
    }

    private String address(String vm) {
        return network.nics().stream()
                .filter(nic -> nic.vm().equals(vm) && nic.index() == 0 && nic.address() != null)
                .map(nic -> nic.address() + "," + nic.gateway() + "," + nic.gateway())
                .findFirst()
                .orElse(GuestAddresses.DHCP);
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
