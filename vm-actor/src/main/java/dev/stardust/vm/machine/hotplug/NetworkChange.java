package dev.stardust.vm.machine.hotplug;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.guest.agent.GuestHotplug;
import dev.stardust.vm.machine.FreePorts;
import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;

/** Adds and removes the network interfaces of a running VM. */
record NetworkChange(LiveVm vm) {
    void removeSurplus(ResolvedSpec wanted) {
        for (int index : vm.spec().attachedNetworks()) {
            if (!wanted.attachedNetworks().contains(index)) {
                LiveVm.step("detach " + Shape.network(index), () -> remove(index));
                vm.report("detached " + Shape.network(index));
            }
        }
        vm.host.networks().retain(vm.spec());
    }

    private void remove(int index) throws IOException {
        ResolvedSpec.Nic nic = vm.spec().networks().get(index);
        ResolvedSpec.Nic unused =
                new ResolvedSpec.Nic(nic.bridge(), null, nic.mtu(), nic.limitMbits(), List.of(), null);
        vm.detach(with(index, unused, false), () -> release(index), () -> configure(index));
    }

    void addMissing(ResolvedSpec wanted) {
        for (int i = 0; i < wanted.networks().size(); i++) {
            int index = i;
            ResolvedSpec.Nic nic = wanted.networks().get(i);
            if (!wanted.attachedNetworks().contains(i)) {
                vm.record(with(i, nic, false));
            } else if (!vm.spec().attachedNetworks().contains(i)) {
                LiveVm.step("attach " + Shape.network(i), () -> add(index, nic));
            }
        }
    }

    private void add(int index, ResolvedSpec.Nic nic) throws IOException {
        ResolvedSpec next = with(index, nic, true);
        vm.inGuest(guest -> guest.prepare(GuestHotplug.Driver.NETWORK));
        if (driver().has(Capability.USER_NETWORK)) {
            FreePorts.require(next.withNetworks(List.of(nic)), vm.host.running());
        }
        vm.host.networks().attach(next, index, driver(), BusyPorts.FAIL);
        vm.attach(next, () -> configure(index), () -> release(index));
        vm.report("attached " + Shape.network(index) + " (" + address(index).split(",", 2)[0] + ")");
    }

    /** A bridge without a DHCP server is no reason to fail. */
    void configure(int index) {
        try {
            vm.inGuest(guest -> guest.configureNetwork(mac(index), address(index)));
        } catch (CompletionException e) {
            if (!address(index).equals(GuestAddresses.DHCP)) {
                throw e;
            }
            vm.report(Shape.network(index) + " has no address: " + Causes.text(e));
        }
    }

    private void release(int index) {
        vm.inGuest(guest -> guest.releaseNetwork(mac(index)));
    }

    private ResolvedSpec with(int index, ResolvedSpec.Nic nic, boolean attached) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>(vm.spec().networks());
        if (index == nics.size()) {
            nics.add(nic);
        } else {
            nics.set(index, nic);
        }
        MachineLayout layout =
                attached ? vm.layout().withDevice(Nic.name(index)) : vm.layout().withoutDevice(Nic.name(index));
        return LiveVm.shaped(vm.with(layout), vm.shape().withAttached(Shape.network(index), attached))
                .withNetworks(nics);
    }

    private String mac(int index) {
        return vm.host.networks().describe(vm.spec(), driver()).get(index).mac();
    }

    private String address(int index) {
        return vm.host.networks().address(vm.spec(), index, driver());
    }

    private DriverProfile driver() {
        return vm.host.hypervisors().choose(vm.spec()).driver();
    }
}
