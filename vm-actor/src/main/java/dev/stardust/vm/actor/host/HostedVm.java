package dev.stardust.vm.actor.host;

import dev.stardust.vm.actor.VmRecord;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.actor.lifecycle.VmCommand;
import org.apache.pekko.actor.typed.ActorRef;

/** A VM's actor, and the status that it has last reported to the host's actor. */
record HostedVm(ActorRef<VmCommand> actor, VmView view, VmRecord record, boolean suspendsOrResumes) {}
