package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.VolumeMount;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Lets one at a time have a volume of this host: a VM that writes, VMs that read, or an order. For the host's actor alone. */
final class VolumeDesk {
    private final VmHost host;
    private final BaseSaver bases;
    private final Map<String, HostActor.Kept> vms;

    /** Volumes that are worked on; whoever ends the work takes them out. */
    private final Set<String> busy = ConcurrentHashMap.newKeySet();

    VolumeDesk(VmHost host, BaseSaver bases, Map<String, HostActor.Kept> vms) {
        this.host = host;
        this.bases = bases;
        this.vms = vms;
    }

    /** Why a VM cannot have these volumes now, for the user; empty if it can. */
    String inTheWay(String vm, List<VolumeMount> wanted) {
        return wanted.stream()
                .map(VolumeMount::name)
                .filter(busy::contains)
                .map(VolumeDesk::workedOn)
                .findFirst()
                .orElseGet(() -> VolumeUse.inTheWay(vm, wanted, uses()));
    }

    private static String workedOn(String volume) {
        return "volume " + volume + " is being copied or changed: try again once that is over";
    }

    private List<VolumeUse> uses() {
        return vms.values().stream()
                .map(kept -> new VolumeUse(
                        kept.record().name(),
                        kept.view().state(),
                        kept.record().spec().extras().volumes()))
                .toList();
    }

    /** Deletes one that no VM has. */
    void delete(String volume, Consumer<VmReply> reply) {
        List<String> users = VolumeUse.of(volume, uses());
        if (users.isEmpty()) {
            alone(volume, () -> host.deleteVolume(volume), (how, nothing) -> reply.accept(how));
        } else {
            reply.accept(VmReply.failed(
                    "", ErrorCode.CONFLICT, "volume " + volume + " is of these VMs: " + String.join(", ", users)));
        }
    }

    /** Does it, unless a VM is in the way. */
    void take(VolumeOrder order) {
        String volume = order.volume();
        String reader = user(volume, false);
        String other = order.verb() == VolumeOrder.Verb.KEEP ? user(volume, true) : reader;
        if (other != null) {
            refuse(order, "volume " + volume + " is in use by VM " + other + ": stop that first", other);
        } else if (VolumeUse.of(volume, uses()).stream().anyMatch(bases::isBusy)) {
            refuse(order, workedOn(volume), null);
        } else {
            alone(volume, () -> bases.atVolume(order, reader != null), (how, content) -> order.replyTo()
                    .tell(new VolumeOrder.Done(how, content, null)));
        }
    }

    private static void refuse(VolumeOrder order, String why, String vm) {
        order.replyTo().tell(new VolumeOrder.Done(VmReply.failed("", ErrorCode.CONFLICT, why), null, vm));
    }

    /** A VM that runs with it, or null. */
    private String user(String volume, boolean writing) {
        List<VolumeMount> wanted = List.of(new VolumeMount(volume, "", writing, 0));
        return uses().stream()
                .filter(use -> !VolumeUse.inTheWay("", wanted, List.of(use)).isEmpty())
                .map(VolumeUse::vm)
                .findFirst()
                .orElse(null);
    }

    private <T> void alone(String volume, Supplier<CompletionStage<T>> work, BiConsumer<VmReply, T> reply) {
        if (!busy.add(volume)) {
            reply.accept(VmReply.failed("", ErrorCode.CONFLICT, workedOn(volume)), null);
            return;
        }
        work.get().whenComplete((result, failure) -> {
            busy.remove(volume);
            reply.accept(failure == null ? VmReply.done("") : HostDesk.failed("", failure), result);
        });
    }
}
