package dev.stardust.scheduler.actor;

import dev.stardust.scheduler.move.DrainController;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Advances the moves that the leader runs on its own: drains, abandoned moves and rebalancing. */
final class AutomaticMoves {
    private static final Logger LOG = LoggerFactory.getLogger(AutomaticMoves.class);

    private final MoveExecutor moves;
    private final DrainController drains;
    private final Rebalancer rebalancer;

    AutomaticMoves(Catalog catalog, HostDesk hosts, MoveExecutor moves) {
        this.moves = moves;
        drains = new DrainController(catalog, hosts, moves);
        rebalancer = new Rebalancer(catalog, hosts, moves);
    }

    void tick() {
        drains.tick();
        try {
            moves.resumeAbandoned();
            rebalancer.tick();
        } catch (IllegalArgumentException e) {
            LOG.debug("cannot read the pending moves", e);
        }
    }
}
