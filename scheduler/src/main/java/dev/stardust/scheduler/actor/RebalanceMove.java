package dev.stardust.scheduler.actor;

import dev.stardust.vm.catalog.Picture;
import org.apache.pekko.actor.typed.ActorRef;

/** A migration that automatic rebalancing requests. It never leaves the leader. */
record RebalanceMove(Move move) implements SchedulerRequest {
    @Override
    public boolean reserves() {
        return true;
    }

    @Override
    public ActorRef<SchedulerResponse> replyTo() {
        return move.replyTo();
    }

    @Override
    public WishPlan plan(Picture picture) {
        return move.planAt(picture, System.currentTimeMillis());
    }
}
