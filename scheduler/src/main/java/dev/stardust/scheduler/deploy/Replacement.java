package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.DeploymentStatus;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.RolloutEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Lets a changed file replace a deploy that has not finished. Has no side effects. */
public final class Replacement {
    /** The failure of a rollout that was replaced. */
    public static final String REASON = "a newer deploy has replaced it";

    private Replacement() {}

    /** Whether a deploy of this file may take the place of the deployment's rollout, or has already halted it. */
    public static boolean isDue(Picture picture, String deployment, Revision file) {
        return wasReplaced(picture, deployment)
                || replaceable(picture, deployment, file).isPresent();
    }

    private static boolean wasReplaced(Picture picture, String deployment) {
        return picture.find(Kind.ROLLOUTS, deployment)
                .filter(RolloutEntry::wasAbandoned)
                .isPresent();
    }

    /** A rollback must finish, and the steps of a large deploy do not fit in one transaction. */
    private static Optional<RolloutEntry> replaceable(Picture picture, String deployment, Revision file) {
        return picture.find(Kind.ROLLOUTS, deployment)
                .filter(rollout -> rollout.state() == RolloutEntry.State.UPDATING && rollout.changes() != null)
                .filter(rollout -> picture.find(Kind.REVISIONS, Revision.name(deployment, rollout.revision()))
                        .filter(stuck -> !stuck.describesSameVms(file))
                        .isPresent());
    }

    /** Halts the rollout under another id, so that its executor stops at its next step. */
    public static Change<Void> halting(Picture picture, String deployment, Revision file) {
        List<Op> ops = new ArrayList<>();
        replaceable(picture, deployment, file).ifPresent(rollout -> {
            String name = Revision.name(deployment, rollout.revision());
            Revision stuck = picture.all(Kind.REVISIONS).get(name);
            ops.addAll(DeploymentStatus.deleteSteps(picture, deployment));
            ops.add(Kind.ROLLOUTS.put(deployment, rollout.abandoned(REASON)));
            ops.add(Kind.REVISIONS.put(name, stuck.noted(stuck.note() + ", halted: " + REASON)));
        });
        return new Change<>(List.of(picture.unchanged(Kind.ROLLOUTS, deployment)), ops, null);
    }
}
