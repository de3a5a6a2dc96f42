package dev.stardust.vm.state;

import dev.stardust.vm.spec.Update;
import java.util.Optional;

/**
 * The value of {@code rollouts/DEPLOYMENT}: a deploy that is in progress, or an update that is halted or held. The next leader resumes it.
 *
 * @param id the id by which clients follow it
 * @param update its rolling update, or null if all VMs change at once
 * @param changes the change of each VM, as compressed JSON; null for a large deploy, whose steps hold the changes
 * @param previous the deployment's last revision before it, or 0
 * @param revision the revision that it deploys; equal to {@code previous} if the file is unchanged
 * @param previousSize the earlier value of {@code deployments/DEPLOYMENT}, or null
 * @param note how it came about, for the history
 * @param failure why it rolls back or has halted, or null
 * @param unwritten true until a large deploy has written the entries of its new and changed VMs; else null
 * @param ordered null unless its VMs have a {@link dev.stardust.vm.spec.Startup}
 */
public record RolloutEntry(
        String id,
        State state,
        Update update,
        byte[] changes,
        int previous,
        int revision,
        String previousSize,
        String note,
        String failure,
        Boolean unwritten,
        Order ordered) {
    /** Whether the jobs that exist run again. */
    public enum Order {
        WITH_JOBS,
        WITHOUT_JOBS
    }

    /** Creates the entry of a deploy that was written in one transaction. */
    public RolloutEntry(
            String id,
            State state,
            Update update,
            byte[] changes,
            int previous,
            int revision,
            String previousSize,
            String note,
            String failure) {
        this(id, state, update, changes, previous, revision, previousSize, note, failure, null, null);
    }

    /** Returns the deployment's update if it is held after its canaries. */
    public static Optional<RolloutEntry> held(ClusterState clusterState, String deployment) {
        return clusterState.find(Kind.ROLLOUTS, deployment).filter(rollout -> rollout.state() == State.HELD);
    }

    /** Returns the entry of a large deploy. */
    public RolloutEntry large(boolean written) {
        return new RolloutEntry(
                id,
                state,
                update,
                null,
                previous,
                revision,
                previousSize,
                note,
                failure,
                written ? null : true,
                ordered);
    }

    /** Returns the entry of a deploy that follows the dependencies of its VMs. */
    public RolloutEntry inOrder(Order order) {
        return new RolloutEntry(
                id, state, update, changes, previous, revision, previousSize, note, failure, unwritten, order);
    }

    /** Whether each changed VM gets its new entry only when its turn comes. */
    public boolean stepwise() {
        return update != null || ordered != null;
    }

    /** The state of a rollout. */
    public enum State {
        UPDATING("updating"),
        ROLLING_BACK("rolling back"),
        HALTED("halted"),
        /** The canaries are updated, and the rest waits for a user. */
        HELD("held");

        private final String label;

        State(String label) {
            this.label = label;
        }

        /** Returns the name that users see. */
        public String label() {
            return label;
        }
    }

    /**
     * The value of {@code rollout-steps/DEPLOYMENT/VM}: one VM of a rolling update or of a large deploy.
     *
     * @param other the VM's next entry while the step is waiting, and its earlier entry afterwards; null if neither is needed
     * @param change in a large deploy, the VM's position and change, as JSON; else null
     */
    public record Step(Stage stage, VmEntry other, String change) {
        public Step(Stage stage, VmEntry other) {
            this(stage, other, null);
        }
    }

    /** The state of a step. */
    public enum Stage {
        WAITING,
        WRITTEN,
        HEALTHY
    }

    /** Whether a leader still has work to do for it. */
    public boolean active() {
        return state == State.UPDATING || state == State.ROLLING_BACK;
    }

    /** Whether its steps are still needed. */
    public boolean unfinished() {
        return state != State.HALTED;
    }

    /** Returns this held rollout as a new request that promotes it or, if there is a reason, rolls it back. */
    public RolloutEntry released(String request, String why) {
        return new RolloutEntry(
                request,
                why == null ? State.UPDATING : State.ROLLING_BACK,
                update.withoutCanary(),
                changes,
                previous,
                revision,
                previousSize,
                note,
                why,
                null,
                ordered);
    }

    private static final String ABANDONED = "-abandoned";

    /** Whether this is a result of {@link #abandoned}. */
    public boolean wasAbandoned() {
        return id.endsWith(ABANDONED);
    }

    /** Returns this rollout halted, with an id that no leader executes. */
    public RolloutEntry abandoned(String why) {
        return new RolloutEntry(
                id + ABANDONED,
                State.HALTED,
                update,
                changes,
                previous,
                revision,
                previousSize,
                note,
                why,
                null,
                ordered);
    }

    /** Returns this rollout in another state. {@code why} is null unless a VM has failed. */
    public RolloutEntry in(State next, String why) {
        return new RolloutEntry(id, next, update, changes, previous, revision, previousSize, note, why, null, ordered);
    }
}
