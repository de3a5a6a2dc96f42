package dev.stardust.vm.storage.mirror.core;

import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Compare;
import dev.stardust.vm.worker.mirror.MirrorMessage.Differs;
import dev.stardust.vm.worker.mirror.MirrorMessage.Digest;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorMessage.Survey;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Compares all written regions of the live standbys with the primary copy, one at a time. A standby is repaired only
 * where most copies agree with the primary copy.
 */
final class Scrub {
    private final MirrorPrimary.Effects effects;
    private final Followers followers;
    private final int regions;
    private final int tag;

    /** The standbys, each with its connection at the start. */
    private final Map<Follower, Integer> standbys = new LinkedHashMap<>();

    private final List<Regions> surveys = new ArrayList<>();
    private final Map<Follower, Differs> responses = new LinkedHashMap<>();
    private final BitSet pending = new BitSet();
    private boolean waiting = true;
    private long pauseMs;
    private long requestedMs;
    private int compared;
    private int repaired;
    private int undecided;

    Scrub(MirrorPrimary.Effects effects, Followers followers, int regions) {
        this.effects = effects;
        this.followers = followers;
        this.regions = regions;
        tag = followers.newTag();
        requestedMs = effects.nowMs();
        followers.all().stream().filter(Follower::hasCaughtUp).forEach(live -> standbys.put(live, live.link));
        effects.toSource(new Survey(tag, true));
        standbys.keySet().forEach(standby -> followers.send(standby, new Survey(tag, true)));
    }

    /** Takes a message of the source, for which {@code from} is null, or of a standby. Ignores those of other work. */
    void receive(Follower from, MirrorMessage message) {
        if (isBroken()) {
            return;
        }
        if (message instanceof Regions survey && survey.tag() == tag) {
            surveys.add(survey);
            if (surveys.size() > standbys.size()) {
                surveys.stream()
                        .skip(1)
                        .forEach(other -> pending.or(Comparison.candidates(surveys.get(0), other, true, regions)));
                pending.clear(regions, Math.max(regions, pending.length()));
                waiting = false;
            }
        } else if (message instanceof Compare compare && compare.tag() == tag) {
            standbys.keySet().forEach(standby -> followers.send(standby, compare));
        } else if (message instanceof Differs differs && differs.tag() == tag) {
            responses.put(from, differs);
            if (responses.size() == standbys.size()) {
                judge();
            }
        }
    }

    private void judge() {
        long tied = 0;
        long any = 0;
        for (int piece = 0; piece < Long.SIZE; piece++) {
            long bit = 1L << piece;
            long differing = responses.values().stream()
                    .filter(response -> (response.pieces() & bit) != 0)
                    .count();
            any |= differing > 0 ? bit : 0;
            tied |= 2 * differing > standbys.size() ? bit : 0;
        }
        for (Map.Entry<Follower, Differs> response : responses.entrySet()) {
            Differs found = response.getValue();
            response.getKey().comparison.repair(new Differs(tag, found.region(), found.pieces() & ~tied));
        }
        compared++;
        undecided += tied != 0 ? 1 : 0;
        repaired += tied == 0 && any != 0 ? 1 : 0;
        responses.clear();
        waiting = false;
    }

    void pace(long otherPauseMs) {
        pauseMs = otherPauseMs;
    }

    /** Requests the next region, unless one is under way. */
    void advance() {
        int region = pending.nextSetBit(0);
        if (!waiting && region >= 0 && effects.nowMs() - requestedMs >= pauseMs) {
            requestedMs = effects.nowMs();
            pending.clear(region);
            waiting = true;
            effects.toSource(new Digest(tag, region));
        }
    }

    private boolean isBroken() {
        return standbys.entrySet().stream()
                .anyMatch(standby -> !standby.getKey().isLive() || standby.getKey().link != standby.getValue());
    }

    boolean isDone() {
        return isBroken()
                || (!waiting
                        && pending.isEmpty()
                        && standbys.keySet().stream().allMatch(standby -> standby.comparison.isDone()));
    }

    ScrubResult result() {
        return new ScrubResult(standbys.size() + 1, compared, repaired, undecided, !isBroken());
    }
}
