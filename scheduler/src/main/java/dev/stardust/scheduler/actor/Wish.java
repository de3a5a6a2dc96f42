package dev.stardust.scheduler.actor;

import dev.stardust.vm.catalog.Picture;
import java.util.UUID;
import org.apache.pekko.actor.typed.ActorRef;

/** Something that somebody wants of the cluster. The scheduler that leads decides them one after the other. */
interface Wish extends Scheduler.Command {
    ActorRef<Scheduler.Decided> replyTo();

    /**
     * What it comes to as things are. Pure, and asked again if they change at that moment.
     *
     * @throws dev.stardust.cluster.protocol.ClusterException that says why it cannot be
     */
    WishPlan plan(Picture picture);

    /** Like {@link #plan(Picture)}, for a request that stores the id by which it is followed. */
    default WishPlan plan(Picture picture, String id) {
        return plan(picture);
    }

    /** Returns the id by which it will be followed. */
    default String newId() {
        return UUID.randomUUID().toString();
    }

    /** Whether it is answered as soon as it is decided, and then followed; else when it is done. */
    default boolean isLong() {
        return false;
    }
}
