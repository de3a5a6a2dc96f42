package dev.stardust.cluster.membership;

import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import org.apache.pekko.actor.AbstractActorWithTimers;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.setup.Setup;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.DowningProvider;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.remote.UniqueAddress;
import org.apache.pekko.remote.artery.ThisActorSystemQuarantinedEvent;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.Option;
import scala.concurrent.duration.FiniteDuration;

/**
 * A Pekko downing provider that removes an unreachable member only once its host's lease has ended in the cluster
 * state. Pekko's membership therefore follows the cluster state and never runs ahead of it.
 *
 * <p>A node that missed its own removal learns of it when a member quarantines it. It then downs itself, so that its
 * actor system restarts. Configured in {@code pekko.cluster.downing-provider-class}. Pekko lets a node join only
 * if that value is the same on both sides, so a new name or package would break a rolling upgrade.
 */
public final class RegistryDowning extends DowningProvider {
    private static final Logger LOG = LoggerFactory.getLogger(RegistryDowning.class);

    /** Passes the {@link HostVerdicts} to the provider, which Pekko instantiates. */
    public static final class Verdicts extends Setup {
        private final HostVerdicts verdicts;

        public Verdicts(HostVerdicts verdicts) {
            this.verdicts = verdicts;
        }
    }

    private final HostVerdicts verdicts;

    public RegistryDowning(ActorSystem system) {
        this.verdicts = system.settings()
                .setup()
                .get(Verdicts.class)
                .orElseThrow(() -> new IllegalStateException(
                        "the actor system " + system.name() + " was started without RegistryDowning.Verdicts"))
                .verdicts;
    }

    @Override
    public FiniteDuration downRemovalMargin() {
        return scala.concurrent.duration.Duration.Zero();
    }

    @Override
    public Option<Props> downingActorProps() {
        return Option.apply(Props.create(Downer.class, () -> new Downer(verdicts)));
    }

    private enum Poll {
        NOW
    }

    private static final class Downer extends AbstractActorWithTimers {
        private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

        private final Cluster cluster = Cluster.get(getContext().getSystem());
        private final HostVerdicts verdicts;
        private final Set<Member> unreachable = new HashSet<>();

        private Downer(HostVerdicts verdicts) {
            this.verdicts = verdicts;
        }

        @Override
        public void preStart() {
            cluster.subscribe(
                    getSelf(),
                    ClusterEvent.initialStateAsEvents(),
                    ClusterEvent.UnreachableMember.class,
                    ClusterEvent.ReachableMember.class,
                    ClusterEvent.MemberRemoved.class);
            getContext().getSystem().eventStream().subscribe(getSelf(), ThisActorSystemQuarantinedEvent.class);
        }

        @Override
        public void postStop() {
            cluster.unsubscribe(getSelf());
            getContext().getSystem().eventStream().unsubscribe(getSelf());
        }

        @Override
        public Receive createReceive() {
            return receiveBuilder()
                    .match(ClusterEvent.UnreachableMember.class, e -> {
                        unreachable.add(e.member());
                        downDeadMembers();
                    })
                    .match(ClusterEvent.ReachableMember.class, e -> reachable(e.member()))
                    .match(ClusterEvent.MemberRemoved.class, e -> reachable(e.member()))
                    .match(Poll.class, l -> downDeadMembers())
                    .match(ThisActorSystemQuarantinedEvent.class, e -> quarantined(e.remoteAddress()))
                    .build();
        }

        /** Reacts only to a quarantine by a cluster member. */
        private void quarantined(UniqueAddress by) {
            for (Member member : cluster.state().getMembers()) {
                if (member.address().equals(by.address())
                        && member.uniqueAddress().longUid() == by.uid()) {
                    LOG.warn("{} has quarantined this actor system: leaving", member);
                    cluster.down(cluster.selfAddress());
                    return;
                }
            }
        }

        private void reachable(Member member) {
            unreachable.remove(member);
        }

        /** Polls for as long as any member is unreachable. */
        private void downDeadMembers() {
            for (Member member : unreachable) {
                if (verdicts.dead(member.address())) {
                    LOG.info("downing {}: its host's lease has ended", member);
                    cluster.down(member.address());
                }
            }
            if (unreachable.isEmpty()) {
                getTimers().cancel(Poll.NOW);
            } else {
                getTimers().startSingleTimer(Poll.NOW, Poll.NOW, POLL_INTERVAL);
            }
        }
    }
}
