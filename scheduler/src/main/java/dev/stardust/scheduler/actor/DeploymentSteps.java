package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmReply;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * What is done when for a deployment that the registry has: a plain state machine. New VMs are started first, side by
 * side. If one cannot be, all new ones are removed again, and what was there has not been touched. Then come the VMs that
 * were there.
 */
final class DeploymentSteps {
    /** Failures that are told, and how much of each: all of it has to fit a message. */
    private static final int MOST_TOLD = 20;

    private static final int LONGEST_TOLD = 2_500;

    /** What hosts are told. */
    enum Verb {
        /** Start a new VM. */
        START,
        /** Remove a new VM. */
        REMOVE,
        /** Let a VM run as its spec says, whatever it does now. */
        RUN_AS,
        /** Let a VM end in good order. */
        STOP
    }

    /** Something that a host is told. */
    record Order(Verb verb, DeploymentPlan.Step step) {}

    private enum Phase {
        STARTING,
        REMOVING,
        CHANGING,
        /** The registry is to forget the new VMs. */
        UNDOING,
        ENDED
    }

    private final List<DeploymentPlan.Step> steps;
    private final Set<Order> pending = new HashSet<>();
    private final List<VmReply> failures = new ArrayList<>();
    private Phase phase = Phase.STARTING;
    private String kept = "";
    private int done;

    DeploymentSteps(List<DeploymentPlan.Step> steps) {
        this.steps = List.copyOf(steps);
    }

    /** The first orders. */
    List<Order> begin() {
        return order(Map.of(VmChange.Kind.NEW, Verb.START));
    }

    /** What follows from an answer; one that does not come in time is a failure, too. */
    List<Order> answered(Order order, VmReply reply) {
        if (!pending.remove(order)) {
            return List.of();
        }
        if (phase != Phase.REMOVING) {
            if (reply.ok()) {
                done++;
            } else {
                failures.add(reply);
            }
        }
        return pending.isEmpty() ? next() : List.of();
    }

    private List<Order> next() {
        phase = switch (phase) {
            case STARTING -> failures.isEmpty() ? Phase.CHANGING : Phase.REMOVING;
            case REMOVING -> Phase.UNDOING;
            case CHANGING, UNDOING, ENDED -> Phase.ENDED;
        };
        return switch (phase) {
            case REMOVING -> order(Map.of(VmChange.Kind.NEW, Verb.REMOVE));
            case CHANGING ->
                order(Map.of(
                        VmChange.Kind.SAME, Verb.RUN_AS,
                        VmChange.Kind.RESTART, Verb.RUN_AS,
                        VmChange.Kind.STOP, Verb.STOP));
            case STARTING, UNDOING, ENDED -> List.of();
        };
    }

    private List<Order> order(Map<VmChange.Kind, Verb> verbs) {
        List<Order> orders = steps.stream()
                .filter(step -> verbs.containsKey(step.change().kind()))
                .map(step -> new Order(verbs.get(step.change().kind()), step))
                .toList();
        pending.addAll(orders);
        return orders.isEmpty() ? next() : orders;
    }

    /** Whether the registry is to forget the new VMs now. */
    boolean undoing() {
        return phase == Phase.UNDOING;
    }

    /** The registry has forgotten them, unless it could not be told. */
    void undone(boolean forgotten) {
        phase = Phase.ENDED;
        kept = forgotten ? keptWords() : "";
    }

    private String keptWords() {
        return steps.stream().allMatch(step -> step.change().kind() == VmChange.Kind.NEW)
                ? "\nno VM was kept"
                : "\nno new VM was kept, and those that were there are as they were";
    }

    boolean ended() {
        return phase == Phase.ENDED;
    }

    /** How many VMs are as they should be. */
    int done() {
        return done;
    }

    /** How many VMs there is something to do for. */
    int total() {
        return (int) steps.stream()
                .filter(step -> step.change().kind() != VmChange.Kind.GONE)
                .count();
    }

    /** What kind of failure the first was, null if there was none. */
    ErrorCode code() {
        if (failures.isEmpty()) {
            return null;
        }
        ErrorCode first = failures.get(0).code();
        return first == null ? ErrorCode.INTERNAL : first;
    }

    /** What went wrong, a line for each VM. */
    String message() {
        List<String> lines = new ArrayList<>();
        for (VmReply failure : failures.subList(0, Math.min(failures.size(), MOST_TOLD))) {
            String text = failure.vm() + ": " + failure.message();
            lines.add(text.length() > LONGEST_TOLD ? text.substring(0, LONGEST_TOLD) + "..." : text);
        }
        if (failures.size() > MOST_TOLD) {
            lines.add("and " + (failures.size() - MOST_TOLD) + " more");
        }
        return String.join("\n", lines) + kept;
    }
}
