package dev.stardust.ops.member;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.CopyPass;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.DurableFiles;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.scheduler.actor.Remove;
import dev.stardust.scheduler.actor.VolumeRemoval;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Takes hosts out of the cluster for good. Calls block; one that broke off can be made again. */
public record Departures(Member member) {
    /** In the data folder of a host that has left. */
    private static final String LEFT = "left";

    /** What is on one host alone. */
    public record Held(List<String> vms, List<String> volumes) {
        static Held on(Picture picture, String host) {
            return new Held(
                    picture.placements().keySet().stream()
                            .filter(vm -> picture.placements().get(vm).host().equals(host))
                            .toList(),
                    picture.volumes().keySet().stream()
                            .filter(volume ->
                                    picture.volumes().get(volume).host().equals(host))
                            .toList());
        }

        /** But for the volumes that any host can make again. */
        Held withoutCopies(Picture picture) {
            return new Held(
                    vms,
                    volumes.stream()
                            .filter(volume ->
                                    picture.find(Kind.REPLICAS, volume).isEmpty())
                            .toList());
        }

        void requireNone(String host, String remedy) {
            if (!vms.isEmpty() || !volumes.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "host " + host + " has "
                                + Stream.concat(
                                                vms.stream().map(vm -> "VM " + vm),
                                                volumes.stream().map(volume -> "volume " + volume))
                                        .collect(Collectors.joining(", "))
                                + ": " + remedy);
            }
        }
    }

    /** Refuses the data folder of a host that has left. */
    public static void requireNotLeft(Path data) {
        if (Files.exists(data.resolve(LEFT))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the node of " + data + " has left its cluster: start one with an empty data folder");
        }
    }

    /** Gives up a host that does not live; tells what was lost with it. */
    public Held remove(String name, boolean force) {
        Picture picture = current();
        for (IncompleteHost incomplete :
                IncompleteHost.all(picture, member.registry().peers())) {
            if (incomplete.name().equals(name) || incomplete.id().equals(name)) {
                done(incomplete.remove(member.catalog(), member.registry()));
                return Held.on(picture, incomplete.id());
            }
        }
        String host = picture.hostNamed(name);
        requireAway(picture, host);
        picture.requireUpgraded();
        Held lost = Held.on(picture, host).withoutCopies(picture);
        if (!force && picture.find(Kind.REMOVED, host).isEmpty()) {
            lost.requireNone(name, "start its node again, or give them up by --force");
            requireNoneAhead(picture, host);
            if (mayHaveOnlyCopies(picture, member.chunks().currentRing(), host)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "host " + name
                                + " may have the only copies of some chunks: start the nodes that are away and wait until 'stardust cluster status' has all copies in place, or give them up by --force");
            }
        }
        // First: from then on it cannot come back.
        done(member.catalog().change("giving up host " + name, now -> {
            requireAway(now, host);
            return new Change<>(
                    List.of(now.unchanged(Kind.ALIVE, host)),
                    List.of(Kind.REMOVED.put(host, now.hostName(host))),
                    null);
        }));
        done(member.registry().removePeer(host, picture.living()));
        done(new RingMembership(member.registry()).leave(host));
        lost.vms()
                .forEach(
                        vm -> done(member.leader().decide("removing " + vm, replyTo -> new Remove(vm, true, replyTo))));
        lost.volumes().forEach(volume -> write(VolumeRemoval.forgetting(current(), volume)));
        String heir = member.identity().hostId();
        picture.volumes().forEach((volume, entry) -> {
            if (entry.host().equals(host) && !lost.volumes().contains(volume)) {
                write(List.of(Kind.VOLUMES.put(volume, entry.movedTo(heir))));
            }
        });
        write(forgetting(picture, host));
        return lost;
    }

    /** Their sources go on with them once the host is removed, and its workers may live without its node. */
    static void requireNoneAhead(Picture picture, String host) {
        picture.vms().keySet().stream()
                .filter(vm -> picture.mayRunAhead(vm) && picture.goingTo(vm).equals(Optional.of(host)))
                .findFirst()
                .ifPresent(vm -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "VM " + vm + " was migrating to " + picture.hostName(host)
                                    + " and may run there: start its node again, or switch that host off and give --force");
                });
    }

    /** Whether chunks may be lost with a host that is away. */
    public static boolean mayHaveOnlyCopies(Picture picture, HashRing ring, String host) {
        return picture.hosts().size() - picture.living().size() > 1 || !hasGivenCopies(picture, ring, host);
    }

    /** Whether it had given all its chunks to others since the ring last changed. */
    private static boolean hasGivenCopies(Picture picture, HashRing ring, String host) {
        return picture.find(Kind.COPIES, host)
                .filter(told -> told.percent() == 100
                        && told.epoch() == ring.epoch()
                        && ring.members().size() - told.away().size() > 1)
                .isPresent();
    }

    private static void requireAway(Picture picture, String host) {
        if (picture.living().contains(host)) {
            HostAddress at = picture.hosts().get(host).address();
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "host " + picture.hostName(host) + " is alive: drain it, then 'stardust node leave --node "
                            + at.host() + ":" + at.httpPort() + "'");
        }
    }

    /**
     * This host hands over its chunks and its vote.
     *
     * @param progress hears of bytes of its store
     */
    public void leave(Path data, Progress progress) throws IOException {
        String self = member.identity().hostId();
        if (current().hosts().containsKey(self)) {
            requireDispensable(current(), self);
            boolean wasDrained = current().find(Kind.DRAINS, self).isPresent();
            if (!wasDrained) {
                write(List.of(Kind.DRAINS.put(self, new DrainEntry(null))));
            }
            handOverChunks(self, wasDrained, progress);
        }
        try {
            member.lease().close();
            write(forgetting(current(), self));
            done(member.registry().removePeer(self, current().living()));
        } catch (CompletionException e) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    Causes.text(e)
                            + "; this host may still vote: keep it running and try again, or ask another for 'stardust node rm "
                            + self + "'");
        }
        try {
            DurableFiles.replace(data.resolve(LEFT), new byte[0]);
        } finally {
            member.left().complete(null);
        }
    }

    private void handOverChunks(String self, boolean wasDrained, Progress progress) throws IOException {
        Set<String> others = new HashSet<>(current().living());
        others.remove(self);
        long bytes = member.store().stats().storedBytes();
        try {
            // While readers still ask this host; then once more for what came meanwhile.
            new CopyPass(member.chunks(), member.chunks().currentRing(), others, 0)
                    .run((done, total) -> progress.bytes((long) ((double) bytes * done / Math.max(1, total)), bytes));
            HashRing without = HashRing.of(done(new RingMembership(member.registry()).leave(self)));
            new CopyPass(member.chunks(), without, without.members(), 0).run(Progress.NONE);
            Picture now = current();
            requireDispensable(now, self); // What was decided just before its drain has come by now.
            if (now.find(Kind.DRAINS, self).isEmpty()) {
                throw new IOException("somebody has ended its drain");
            }
        } catch (IOException | RuntimeException e) {
            done(member.joinRing());
            if (!wasDrained) {
                write(List.of(Kind.DRAINS.delete(self)));
            }
            throw new ClusterException(
                    ErrorCode.REFUSED, Causes.text(e) + "; this host stays in the cluster: try again");
        }
    }

    /** Refuses a host that may not leave as things are. */
    public static void requireDispensable(Picture picture, String self) {
        String name = picture.hostName(self);
        picture.requireUpgraded();
        if (picture.hosts().size() == 1) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + name
                            + " is the cluster's last: remove its VMs, stop its node and delete its data folder");
        }
        picture.hosts().keySet().stream()
                .filter(host -> !picture.living().contains(host))
                .findFirst()
                .ifPresent(host -> {
                    throw new ClusterException(
                            ErrorCode.REFUSED,
                            "host " + picture.hostName(host) + " "
                                    + picture.stateOf(host).words() + ": start it or 'stardust node rm' it first");
                });
        Held.on(picture, self)
                .requireNone(
                        name,
                        "'stardust drain " + name
                                + "' moves VMs that run; clone the rest to another host, and remove it");
        if (picture.vms().keySet().stream()
                .anyMatch(vm -> picture.goingTo(vm).filter(self::equals).isPresent())) {
            throw new ClusterException(ErrorCode.CONFLICT, "a VM is on its way to host " + name + ": drain that first");
        }
    }

    /** What takes a host out of the registry. */
    public static List<Op> forgetting(Picture picture, String host) {
        List<Op> ops = new ArrayList<>(List.of(new Op.LeaseEnd(LeaseKeeper.leaseOf(host), "given back")));
        picture.find(Kind.HOSTS, host)
                .ifPresent(entry -> ops.add(new Op.Put(HostDirectory.FORMER + host, Kind.HOSTS.write(entry))));
        Stream.of(Kind.HOSTS, Kind.STOPPED, Kind.DRAINS, Kind.COPIES, Kind.LABELS, Kind.FENCED, Kind.RECLAIMS)
                .forEach(kind -> ops.add(kind.delete(host)));
        picture.all(Kind.LEFT_BEHIND).keySet().stream()
                .filter(name -> name.startsWith(host + "/"))
                .forEach(name -> ops.add(Kind.LEFT_BEHIND.delete(name)));
        picture.all(Kind.HOST_NAMES).forEach((name, holder) -> {
            if (holder.equals(host)) {
                ops.add(Kind.HOST_NAMES.delete(name));
            }
        });
        return ops;
    }

    private void write(List<Op> ops) {
        done(member.catalog().change("taking a host out", picture -> new Change<>(List.of(), ops, null)));
    }

    private Picture current() {
        return done(member.catalog().current());
    }

    private static <T> T done(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }
}
