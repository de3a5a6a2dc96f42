package dev.stardust.vm.state;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ResolvedSpec.Disk;
import dev.stardust.vm.state.ResolvedSpec.Nic;
import java.util.List;

/** Creates and copies a {@link ResolvedSpec}. */
public final class ResolvedSpecBuilder {
    private String name;
    private int memoryMib;
    private Cpus cpus;
    private Boot boot;
    private List<Disk> disks = List.of();
    private List<Nic> networks;
    private MachineOptions extras;
    private String base;
    private String memory;
    private String state;
    private boolean strict;
    private String spread;
    private Hypervisor hypervisor;
    private ImageLinux linux;
    private Workload workload;
    private Boolean itself;
    private String id;

    ResolvedSpecBuilder() {}

    /** Removes the references to saved memory and device state. */
    ResolvedSpecBuilder withoutSavedState() {
        return base(null).memory(null).state(null).itself(null);
    }

    public ResolvedSpecBuilder name(String value) {
        name = value;
        return this;
    }

    public ResolvedSpecBuilder memoryMib(int value) {
        memoryMib = value;
        return this;
    }

    public ResolvedSpecBuilder cpus(Cpus value) {
        cpus = value;
        return this;
    }

    public ResolvedSpecBuilder boot(Boot value) {
        boot = value;
        return this;
    }

    public ResolvedSpecBuilder disks(List<Disk> value) {
        disks = value;
        return this;
    }

    public ResolvedSpecBuilder networks(List<Nic> value) {
        networks = value;
        return this;
    }

    public ResolvedSpecBuilder extras(MachineOptions value) {
        extras = value;
        return this;
    }

    public ResolvedSpecBuilder base(String value) {
        base = value;
        return this;
    }

    public ResolvedSpecBuilder memory(String value) {
        memory = value;
        return this;
    }

    public ResolvedSpecBuilder state(String value) {
        state = value;
        return this;
    }

    public ResolvedSpecBuilder strict(boolean value) {
        strict = value;
        return this;
    }

    public ResolvedSpecBuilder spread(String value) {
        spread = value;
        return this;
    }

    public ResolvedSpecBuilder hypervisor(Hypervisor value) {
        hypervisor = value;
        return this;
    }

    public ResolvedSpecBuilder linux(ImageLinux value) {
        linux = value;
        return this;
    }

    public ResolvedSpecBuilder workload(Workload value) {
        workload = value;
        return this;
    }

    public ResolvedSpecBuilder itself(Boolean value) {
        itself = value;
        return this;
    }

    public ResolvedSpecBuilder id(String value) {
        id = value;
        return this;
    }

    public ResolvedSpec build() {
        return new ResolvedSpec(
                name,
                memoryMib,
                cpus,
                boot,
                disks,
                networks,
                extras,
                base,
                memory,
                state,
                strict,
                spread,
                hypervisor,
                linux,
                workload,
                itself,
                id);
    }
}
