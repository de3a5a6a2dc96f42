package dev.stardust.chaos.fault;

import java.util.Random;

/**
 * Specifies which process to kill during a migration, and when.
 *
 * @param vm the VM's name
 * @param delayMs the delay from the start of the chosen migration phase to the kill
 */
public record KillPlan(String vm, Victim victim, KillScope extent, KillPhase moment, long delayMs) {
    /** The guest resumes on the target about 40 ms after the pause, and then the source releases it. */
    private static final int AROUND_COMMIT_MS = 60;

    /** Chooses a random point for the kill. {@code copyMs} is the duration of the copy phase without a kill. */
    public static KillPlan random(String vm, Victim victim, KillScope extent, long copyMs, Random random) {
        KillPhase moment =
                switch (random.nextInt(5)) {
                    case 0 -> KillPhase.ORDER;
                    case 1, 2 -> KillPhase.COPYING;
                    default -> KillPhase.PAUSE;
                };
        double mostMs = moment == KillPhase.PAUSE ? AROUND_COMMIT_MS : copyMs * 1.2;
        return new KillPlan(vm, victim, extent, moment, (long) (random.nextDouble() * mostMs));
    }
}
