package dev.stardust.vm.host.actor;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.lifecycle.VmCommand;
import org.apache.pekko.actor.typed.ActorRef;

/** A VM's actor, and the status that it has last reported to the host's actor. */
record HostedVm(ActorRef<VmCommand> actor, VmView view, VmRecord record, boolean suspendsOrResumes) {}
