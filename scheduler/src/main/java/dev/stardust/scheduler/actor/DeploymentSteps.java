package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.spec.Update;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * What is done when for a deployment that the registry has: a plain state machine. New VMs are started first, side by
 * side. If one cannot be, all new ones are removed again, and what was there has not been touched. Then come the VMs that
 * were there: all at once, or by an {@link Update} a few at a time, and back again if one fails.
 */
final class DeploymentSteps {
    /** Failures that are told, and how much of each: all of it has to fit a message. */
    private static final int MOST_TOLD = 20;

    private static final int LONGEST_TOLD = 2_500;

    /** Lines of progress that are kept for who follows: he asks ten times a second. */
    private static final int MOST_NEWS = 50;

    private static final int LONGEST_NEWS = 200;

    /** What hosts are told. */
    enum Verb {
        /** Start a new VM. */
        START,
        /** Remove a new VM. */
        REMOVE,
        /** Let a VM run as its spec says, whatever it does now. */
        RUN_AS,
        /** Let a VM end in good order. */
        STOP,
        /** Let a VM run as it did before. */
        BACK
    }

    /** Something that a host is told. */
    record Order(Verb verb, DeploymentPlan.Step step) {}

    private enum Phase {
        STARTING,
        REMOVING,
        CHANGING,
        /** VMs that the file has no more are stopped once the others are well. */
        STOPPING,
        GOING_BACK,
        /** The registry is to forget the new VMs. */
        UNDOING,
        ENDED
    }

    private final List<DeploymentPlan.Step> steps;
    private final Set<Order> pending = new HashSet<>();
    private final List<VmReply> failures = new ArrayList<>();
    private final Deque<Order> waiting = new ArrayDeque<>();
    private final Set<DeploymentPlan.Step> changed = new LinkedHashSet<>();
    private final List<String> notRolledBack = new ArrayList<>();
    private final Deque<String> news = new ArrayDeque<>();
    private final Update update;

    /** VMs that stay as they are have no line, so they are not counted in those of the others. */
    private final long toGetWell;

    private Phase phase = Phase.STARTING;
    private String kept = "";
    private int done;
    private int well;
    private boolean wentBack;
    private boolean hasHalted;

    DeploymentSteps(List<DeploymentPlan.Step> steps) {
        this(steps, null);
    }

    /** @param update null for all at once */
    DeploymentSteps(List<DeploymentPlan.Step> steps, Update update) {
        this.steps = List.copyOf(steps);
        this.update = update;
        toGetWell = steps.stream()
                .map(step -> step.change().kind())
                .filter(kind -> kind == VmChange.Kind.NEW || kind == VmChange.Kind.RESTART)
                .count();
    }

    /** The first orders. */
    List<Order> begin() {
        return order(Map.of(VmChange.Kind.NEW, Verb.START));
    }

    /**
     * Returns the first orders of a rollout that an earlier leader left.
     *
     * @param reached the VMs that it may have changed
     * @param failure the VM and the reason for which it was rolling back, or null
     */
    List<Order> resume(List<DeploymentPlan.Step> reached, String failure) {
        if (update != null) {
            changed.addAll(reached);
        }
        if (failure == null) {
            // New VMs were healthy before the first existing one was changed.
            if (changed.isEmpty()) {
                return begin();
            }
            done = well = (int) steps.stream()
                    .filter(step -> step.change().kind() == VmChange.Kind.NEW)
                    .count();
            return next();
        }
        String[] parts = failure.split(": ", 2);
        failures.add(VmReply.failed(parts[0], ErrorCode.REFUSED, parts[1]));
        phase = changed.isEmpty() ? Phase.STARTING : Phase.CHANGING;
        return next();
    }

    /** What follows from an answer; one that does not come in time is a failure, too. */
    List<Order> answered(Order order, VmReply reply) {
        if (!pending.remove(order)) {
            return List.of();
        }
        if (phase == Phase.GOING_BACK && !reply.ok()) {
            notRolledBack.add(order.step().vm());
        }
        if (phase != Phase.REMOVING && !reply.ok()) {
            failures.add(reply);
            waiting.clear();
        } else if (phase != Phase.REMOVING && phase != Phase.GOING_BACK) {
            done++;
        }
        note(order, reply);
        return pending.isEmpty() && waiting.isEmpty() ? next() : release();
    }

    private List<Order> next() {
        boolean halted = update != null && !failures.isEmpty();
        phase = switch (phase) {
            case STARTING -> failures.isEmpty() ? Phase.CHANGING : Phase.REMOVING;
            case CHANGING -> !halted ? Phase.STOPPING : update.rollback() ? Phase.GOING_BACK : Phase.ENDED;
            case GOING_BACK -> Phase.REMOVING;
            case REMOVING -> Phase.UNDOING;
            case STOPPING, UNDOING, ENDED -> Phase.ENDED;
        };
        wentBack |= phase == Phase.GOING_BACK;
        if (halted && phase == Phase.ENDED && !update.rollback()) {
            hasHalted = true;
            kept = "\nthe update is halted: VMs that it has not reached run as they did";
        }
        return switch (phase) {
            case REMOVING -> order(Map.of(VmChange.Kind.NEW, Verb.REMOVE));
            case CHANGING ->
                order(
                        update == null
                                ? Map.of(
                                        VmChange.Kind.SAME,
                                        Verb.RUN_AS,
                                        VmChange.Kind.RESTART,
                                        Verb.RUN_AS,
                                        VmChange.Kind.STOP,
                                        Verb.STOP)
                                : Map.of(VmChange.Kind.SAME, Verb.RUN_AS, VmChange.Kind.RESTART, Verb.RUN_AS));
            case STOPPING -> order(update == null ? Map.of() : Map.of(VmChange.Kind.STOP, Verb.STOP));
            case GOING_BACK ->
                order(changed.stream().map(step -> new Order(Verb.BACK, step)).toList());
            case STARTING, UNDOING, ENDED -> List.of();
        };
    }

    private List<Order> order(Map<VmChange.Kind, Verb> verbs) {
        return order(steps.stream()
                .filter(step -> verbs.containsKey(step.change().kind()))
                .map(step -> new Order(verbs.get(step.change().kind()), step))
                .toList());
    }

    private List<Order> order(List<Order> orders) {
        waiting.addAll(orders);
        return orders.isEmpty() ? next() : release();
    }

    private List<Order> release() {
        int most = update != null && phase == Phase.CHANGING ? update.maxUnavailable() : Integer.MAX_VALUE;
        List<Order> orders = new ArrayList<>();
        while (!waiting.isEmpty() && pending.size() < most) {
            Order order = waiting.remove();
            pending.add(order);
            orders.add(order);
            note(order);
            if (order.verb() == Verb.RUN_AS && order.step().change().kind() == VmChange.Kind.RESTART) {
                changed.add(order.step());
            }
        }
        return orders;
    }

    private void note(Order order) {
        String vm = order.step().vm();
        switch (order.verb()) {
            case START -> note(vm + " starts");
            case REMOVE -> note(vm + " is removed again");
            case STOP -> note(vm + " is stopped, if it runs");
            case BACK -> note(vm + " goes back");
            case RUN_AS -> {
                if (order.step().change().kind() == VmChange.Kind.RESTART) {
                    note(vm + " is being changed");
                }
            }
        }
    }

    private void note(Order order, VmReply reply) {
        String vm = order.step().vm();
        if (!reply.ok()) {
            note(vm + " failed: " + reply.message());
        } else if (order.verb() == Verb.BACK) {
            note(vm + " is back");
        } else if (order.verb() == Verb.START
                || (order.verb() == Verb.RUN_AS && order.step().change().kind() == VmChange.Kind.RESTART)) {
            well++;
            note(vm + " is well (" + well + " of " + toGetWell + ")");
        }
    }

    private void note(String line) {
        if (update != null) {
            news.add(brief(line));
            if (news.size() > MOST_NEWS) {
                news.remove();
            }
        }
    }

    private static String brief(String text) {
        String line = text.lines().findFirst().orElse("");
        return line.length() > LONGEST_NEWS ? line.substring(0, LONGEST_NEWS) + "..." : line;
    }

    /** The last things that an update has done, a line each; empty if all is done at once. */
    String news() {
        return String.join("\n", news);
    }

    /** While {@link #undoing}, why in one line if it is an update that is rolled back; else empty. */
    Optional<String> rolledBackFor() {
        String incomplete =
                notRolledBack.isEmpty() ? "" : " (not rolled back: " + brief(String.join(", ", notRolledBack)) + ")";
        return update == null || !undoing() ? Optional.empty() : Optional.of(firstFailure() + incomplete);
    }

    /** Returns the first VM that failed and why, in one line. */
    String firstFailure() {
        return brief(failures.get(0).vm() + ": " + failures.get(0).message());
    }

    /** Whether changed VMs are being rolled back or new ones removed. */
    boolean reverting() {
        return phase == Phase.GOING_BACK || phase == Phase.REMOVING || phase == Phase.UNDOING;
    }

    /** Whether an update has stopped at a failed VM without rolling back. */
    boolean halted() {
        return hasHalted;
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
        if (!notRolledBack.isEmpty()) {
            return "\nthe rollback is incomplete: " + notRolledBack.size() + " of " + changed.size()
                    + " changed VMs could not be started as they were before. 'stardust deployment inspect' shows the VMs"
                    + " that are out of date; deploy the earlier file to update them";
        }
        if (!changed.isEmpty()) {
            return "\nthe update was rolled back: " + changed.size() + " changed VMs were started as they were before";
        }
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
        boolean unnamed = first == null || first == ErrorCode.INTERNAL;
        // A guest that does not get well is no fault of ours; and a way back has one code, whatever led to it.
        if (update != null && (unnamed || wentBack)) {
            return ErrorCode.REFUSED;
        }
        return unnamed ? ErrorCode.INTERNAL : first;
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
