package dev.stardust.vm.host;

import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.function.Consumer;

/** The requests of a node's memory pressure monitor. They never leave the node. */
public sealed interface PressureRequest extends HostActor.Command {
    /** The trigger of a {@link GcRequest} under memory pressure. */
    String GC_TRIGGER = "pressure";

    /** A VM of the host, with the spec that it runs with. */
    record Vm(VmView view, ResolvedSpec spec) {}

    /** Lists the host's VMs. */
    record Survey(Consumer<List<Vm>> reply) implements PressureRequest {}

    /** Inflates a VM's elastic balloon by the memory that its guest can spare, or deflates it. */
    record Balloon(String vm, boolean inflate, Consumer<VmReply> reply) implements PressureRequest {}
}
