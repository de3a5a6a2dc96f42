package dev.stardust.vm.actor;

import dev.stardust.hypervisor.memory.ProcessMemory;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.device.Nic;
import dev.stardust.vm.network.GuestNic;
import dev.stardust.vm.network.HostNetwork;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** The networks of VMs, between what their specs ask for and what their machines take. */
final class VmNetworks {
    private final HostNetwork network;

    VmNetworks(HostNetwork network) {
        this.network = network;
    }

    /** Makes those that a machine needs. */
    List<Nic> attach(String vm, ResolvedSpec spec, boolean qemu) throws IOException {
        List<Nic> nics = new ArrayList<>();
        for (int i = 0; i < spec.networks().size(); i++) {
            ResolvedSpec.Nic nic = spec.networks().get(i);
            if (qemu && nic.limitMbits() != 0) {
                throw new IOException("VM " + vm + " has a network with a limit, which QEMU does not know:"
                        + " leave the limit out, or run it on KVM");
            }
            if (qemu && nic.bridge() == null) {
                nics.add(Nic.madeUp(i, GuestNetwork.userMac(spec, i), nic.mtu(), nic.ports()));
                continue;
            }
            GuestNic made = network.attach(vm, i, nic.wanted(), nic.address());
            nics.add(new Nic(made.tap(), made.socket(), made.mac(), made.mtu(), nic.limitMbits()));
        }
        return nics;
    }

    /** What the guest's first network is, in the words of its agent. */
    String address(String vm, List<Nic> nics) {
        if (nics.isEmpty()) {
            return null;
        }
        return nics.get(0).isMadeUp() ? LinuxWords.QEMU_ADDRESS : address(vm);
    }

    /** What the host made for a VM. */
    GuestNetwork of(String vm) {
        List<String> macs = network.nics().stream()
                .filter(nic -> nic.vm().equals(vm))
                .sorted(Comparator.comparing(GuestNic::index))
                .map(GuestNic::mac)
                .toList();
        return macs.isEmpty() ? GuestNetwork.NONE : new GuestNetwork(macs, address(vm));
    }

    private String address(String vm) {
        return network.nics().stream()
                .filter(nic -> nic.vm().equals(vm) && nic.index() == 0 && nic.address() != null)
                .map(nic -> nic.address() + "," + nic.gateway() + "," + nic.gateway())
                .findFirst()
                .orElse(LinuxWords.DHCP);
    }

    /** What keeps them from working, or nothing. */
    String complaint(String vm) {
        return network.complaint(vm);
    }

    /** The spec with its networks as they were made. */
    ResolvedSpec made(ResolvedSpec spec) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>(spec.networks());
        for (GuestNic nic : network.nics()) {
            if (nic.vm().equals(spec.name()) && nic.index() < nics.size()) {
                nics.set(nic.index(), nics.get(nic.index()).made(nic));
            }
        }
        return spec.withNetworks(nics);
    }

    /** Bytes that the programs take which make them. */
    long memory(String vm) {
        long bytes = 0;
        for (ProcessHandle program : network.programs(vm)) {
            bytes += ProcessMemory.orNone(program.pid()).otherBytes();
        }
        return bytes;
    }

    void detach(String vm) throws IOException {
        network.detach(vm);
    }
}
