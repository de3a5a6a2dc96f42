package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/**
 * What a request to the host actor needs from a guest that may be paused or asleep.
 *
 * @param refuse fails the request with a message; null unless the need is {@link Need#RUNNING} or {@link Need#SHUTDOWN}
 */
record GuestDemand(String vm, Need need, Consumer<String> refuse) {
    enum Need {
        /** The request only waits until the VM has finished pausing, falling asleep or resuming. */
        SETTLED,
        /** A sleeping VM wakes first. A paused VM refuses the request. */
        RUNNING,
        /** The guest resumes in order to shut down. If it cannot, the request fails, because its memory may hold unwritten data. */
        SHUTDOWN,
        /** The request proceeds and waits for the guest agent, while a sleeping VM wakes. */
        AGENT
    }

    /** Returns the demand of a request, or null if the VM's state does not matter. */
    static GuestDemand of(HostActor.Command request, Map<String, HostActor.HostedVm> vms) {
        if (request instanceof HostActor.Act m) {
            boolean graceful = m.verb() == HostActor.Verb.END || m.verb() == HostActor.Verb.SHUT_DOWN;
            return stop(
                    m.vm(),
                    m.replyTo()::tell,
                    m.verb() == HostActor.Verb.POWER_BUTTON || (graceful && hasAgent(vms.get(m.vm()))));
        }
        if (request instanceof HostActor.RunAs m) {
            return stop(
                    m.vm(),
                    m.replyTo()::tell,
                    hasAgent(vms.get(m.vm()))
                            && shutsDown(m, vms.get(m.vm()).record().spec()));
        }
        if (request instanceof GuestRequest.BeginInGuest m) {
            return new GuestDemand(m.vm(), Need.AGENT, null);
        }
        if (request instanceof GuestRequest.BeginCopy m) {
            return new GuestDemand(m.vm(), Need.AGENT, null);
        }
        if (request instanceof HostActor.AutoRestart m) {
            return settled(m.vm());
        }
        if (request instanceof SleepRequest.Sleep m) {
            return settled(m.vm());
        }
        return request instanceof SleepRequest.Pause m ? settled(m.vm()) : running(request);
    }

    private static GuestDemand running(HostActor.Command request) {
        if (request instanceof HostActor.SaveBase m) {
            return m.how().needsGuest() || !m.when().isEmpty()
                    ? new GuestDemand(m.vm(), Need.RUNNING, why -> m.replyTo().tell(BaseSaver.Saved.failed(why)))
                    : settled(m.vm());
        }
        if (request instanceof GuestRequest.AtConsole m) {
            return new GuestDemand(m.vm(), Need.RUNNING, why -> m.replyTo().tell(ConsolePart.failed(why)));
        }
        if (request instanceof GcRequest m) {
            return GcRequestHandler.IDLE.equals(m.trigger()) || PressureRequest.GC_TRIGGER.equals(m.trigger())
                    ? settled(m.vm())
                    : new GuestDemand(m.vm(), Need.RUNNING, why -> m.replyTo()
                            .tell(GcSequence.failed(m.vm(), new ClusterException(ErrorCode.CONFLICT, why), null)));
        }
        if (request instanceof Reconfigure m && !m.dryRun()) {
            return running(m.vm(), reply -> m.replyTo().tell(new Reconfigure.Result(reply, null, Map.of(), List.of())));
        }
        if (request instanceof MemoryRequest m) {
            return m.verb() == MemoryRequest.Verb.SHOW
                    ? settled(m.vm())
                    : running(m.vm(), reply -> m.replyTo().tell(new MemoryRequest.Response(reply, null, null)));
        }
        if (request instanceof HostActor.SetBalloon m) {
            return running(m.vm(), m.replyTo()::tell);
        }
        if (request instanceof HostActor.Step m && m.event() instanceof VmEvent.OutgoingBegun) {
            return settled(m.vm());
        }
        return request instanceof HostActor.AttachBalloon m ? settled(m.vm()) : null;
    }

    private static GuestDemand running(String vm, Consumer<VmReply> reply) {
        return new GuestDemand(vm, Need.RUNNING, why -> reply.accept(VmReply.failed(vm, ErrorCode.CONFLICT, why)));
    }

    private static GuestDemand settled(String vm) {
        return new GuestDemand(vm, Need.SETTLED, null);
    }

    private static GuestDemand stop(String vm, Consumer<VmReply> reply, boolean graceful) {
        return graceful ? new GuestDemand(vm, Need.SHUTDOWN, running(vm, reply).refuse()) : settled(vm);
    }

    private static boolean hasAgent(HostActor.HostedVm vm) {
        return vm != null && vm.record().spec().linux() != null;
    }

    private static boolean shutsDown(HostActor.RunAs request, ResolvedSpec now) {
        VmCommand.RunAs change = new VmCommand.RunAs(request.spec(), request.freshDisks(), request.anew(), reply -> {});
        return !change.isMet(now) && change.stopEvent(now) instanceof VmEvent.EndRequested;
    }
}
