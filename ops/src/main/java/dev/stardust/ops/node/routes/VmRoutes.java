package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.vm.host.HostActor;
import java.util.concurrent.CompletionStage;

/** Handles the API requests that list, inspect, start, stop and remove VMs. */
record VmRoutes(VmService vms) {
    /** Six days, because a request to a host lasts at most a week. */
    private static final int MAX_GRACE_PERIOD_S = 6 * 24 * 3600;

    void addTo(Routes routes) {
        routes.on(Vms.LIST, call -> vms.list())
                .on(Vms.GET, call -> vms.get(call.word("vm")))
                .on(Vms.REMOVE, call -> vms.remove(call.word("vm"), call.is("force")))
                .on(Vms.DEVICES, call -> vms.devices(call.word("vm")))
                .on(Vms.START, call -> call.is(Vms.HOLD) ? vms.startHeld(call.word("vm")) : vms.start(call.word("vm")))
                .on(Vms.RELEASE, call -> vms.release(call.word("vm")))
                .on(Vms.STOP, call -> stop(call, HostActor.Verb.STOP, null))
                .on(
                        Vms.GRACEFUL_STOP,
                        call -> vms.stopGracefully(call.word("vm"), gracePeriodS(call), RequestAudit.caller(call)))
                .on(Vms.SHUT_DOWN, call -> stop(call, HostActor.Verb.SHUT_DOWN, gracePeriodS(call)))
                .on(Vms.POWER_BUTTON, call -> stop(call, HostActor.Verb.POWER_BUTTON, null))
                .on(Vms.PAUSE, call -> suspendOrResume(call, HostActor.Verb.PAUSE))
                .on(Vms.UNPAUSE, call -> suspendOrResume(call, HostActor.Verb.UNPAUSE))
                .on(Vms.SLEEP, call -> suspendOrResume(call, HostActor.Verb.SLEEP))
                .on(Vms.WAKE, call -> suspendOrResume(call, HostActor.Verb.WAKE))
                .on(
                        Vms.BALLOON,
                        call -> vms.setBalloon(
                                call.word("vm"), balloonMib(call.body().target())));
    }

    private static long balloonMib(String target) {
        return Sizes.mib(target)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE, "invalid balloon size '" + target + "': use a size such as 64MiB or 1GiB"));
    }

    private static Integer gracePeriodS(Call<?> call) {
        return call.all(Vms.TIME).isEmpty() ? null : (int) Math.min(call.number(Vms.TIME), MAX_GRACE_PERIOD_S);
    }

    private CompletionStage<Named> suspendOrResume(Call<?> call, HostActor.Verb verb) {
        return vms.changeSuspension(call.word("vm"), verb, RequestAudit.caller(call));
    }

    private CompletionStage<Named> stop(Call<?> call, HostActor.Verb verb, Integer patienceS) {
        return vms.stopVm(call.word("vm"), verb, patienceS, RequestAudit.caller(call));
    }
}
