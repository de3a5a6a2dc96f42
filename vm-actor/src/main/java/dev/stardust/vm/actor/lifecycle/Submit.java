package dev.stardust.vm.actor.lifecycle;

import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.VmReply;
import java.util.function.Consumer;

/** Lets this node's background work add an operation to a VM's queue. */
public record Submit(String vm, Consumer<VmReply> missing, Consumer<VmContext> request)
        implements HostActor.BackgroundRequest {}
