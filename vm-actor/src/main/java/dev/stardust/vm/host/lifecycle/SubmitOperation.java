package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmReply;
import java.util.function.Consumer;

/** Lets this node's background work add an operation to a VM's queue. */
public record SubmitOperation(String vm, Consumer<VmReply> missing, Consumer<VmContext> request)
        implements HostActor.BackgroundRequest {}
