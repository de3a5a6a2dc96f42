package dev.stardust.vm.host.lifecycle;

import static dev.stardust.vm.host.lifecycle.OperationKind.ACCESS;
import static dev.stardust.vm.host.lifecycle.OperationKind.CHANGE;
import static dev.stardust.vm.host.lifecycle.OperationKind.DEDUP;
import static dev.stardust.vm.host.lifecycle.OperationKind.KILL;
import static dev.stardust.vm.host.lifecycle.OperationKind.MIGRATE_IN;
import static dev.stardust.vm.host.lifecycle.OperationKind.MIGRATE_OUT;
import static dev.stardust.vm.host.lifecycle.OperationKind.PAUSE;
import static dev.stardust.vm.host.lifecycle.OperationKind.REMOVE;
import static dev.stardust.vm.host.lifecycle.OperationKind.RESTART;
import static dev.stardust.vm.host.lifecycle.OperationKind.RESTORE;
import static dev.stardust.vm.host.lifecycle.OperationKind.SLEEP;
import static dev.stardust.vm.host.lifecycle.OperationKind.SNAPSHOT;
import static dev.stardust.vm.host.lifecycle.OperationKind.START;
import static dev.stardust.vm.host.lifecycle.OperationKind.STOP;
import static dev.stardust.vm.host.lifecycle.OperationKind.STORE;
import static dev.stardust.vm.host.lifecycle.OperationKind.WAKE;
import static dev.stardust.vm.host.lifecycle.OperationTable.Rule.ALONGSIDE;
import static dev.stardust.vm.host.lifecycle.OperationTable.Rule.CANCELS;
import static dev.stardust.vm.host.lifecycle.OperationTable.Rule.REFUSED;
import static dev.stardust.vm.host.lifecycle.OperationTable.Rule.WAITS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.lifecycle.OperationTable.Rule;
import java.util.EnumSet;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** States the reasons for the table's entries, independently of the table. */
class OperationTableTest {
    private static final Set<OperationKind> ALL = EnumSet.allOf(OperationKind.class);
    /** Each of these pauses the guest or replaces its machine. */
    private static final Set<OperationKind> EXCLUSIVE =
            Set.of(START, RESTART, RESTORE, SNAPSHOT, CHANGE, PAUSE, SLEEP, WAKE, MIGRATE_OUT, MIGRATE_IN);

    private static void assertRule(Set<OperationKind> firsts, Set<OperationKind> seconds, Rule... allowed) {
        for (OperationKind first : firsts) {
            for (OperationKind second : seconds) {
                Rule rule = OperationTable.rule(first, second);
                assertTrue(Set.of(allowed).contains(rule), second + " after " + first + ": " + rule);
            }
        }
    }

    private static Set<OperationKind> except(Set<OperationKind> kinds, OperationKind... excluded) {
        Set<OperationKind> rest = EnumSet.copyOf(kinds);
        rest.removeAll(Set.of(excluded));
        return rest;
    }

    @Test
    void operationsThatControlTheMachineNeverOverlap() {
        assertRule(EXCLUSIVE, EXCLUSIVE, WAITS, REFUSED);
        assertRule(Set.of(STOP, KILL, REMOVE), EXCLUSIVE, WAITS, REFUSED);
    }

    @Test
    void killAndRemovalCancelInsteadOfWaiting() {
        assertRule(except(EXCLUSIVE, MIGRATE_IN), Set.of(KILL, REMOVE), CANCELS);
        assertRule(except(ALL, MIGRATE_IN), Set.of(KILL, REMOVE), CANCELS, ALONGSIDE);
    }

    @Test
    void aGracefulStopDoesNotWaitForASuspensionThatItWouldHaveToUndo() {
        assertRule(Set.of(PAUSE, SLEEP), Set.of(STOP), CANCELS);
    }

    @Test
    void onlyStopsCancelAUsersOperation() {
        assertRule(except(ALL, DEDUP), except(ALL, STOP, KILL, REMOVE), ALONGSIDE, WAITS, REFUSED);
    }

    @Test
    void onlyTheMigrationDecidesAboutAHandover() {
        assertRule(Set.of(MIGRATE_IN), Set.of(STOP, KILL, REMOVE), REFUSED);
        assertRule(Set.of(MIGRATE_IN, MIGRATE_OUT), EXCLUSIVE, REFUSED);
        assertRule(ALL, Set.of(MIGRATE_IN), REFUSED);
        assertFalse(OperationTable.overtakes(MIGRATE_OUT, KILL));
        assertFalse(OperationTable.overtakes(MIGRATE_OUT, REMOVE));
    }

    @Test
    void deduplicationYieldsToEverythingThatUsesTheDisks() {
        assertRule(Set.of(DEDUP), except(EXCLUSIVE, PAUSE, MIGRATE_IN), CANCELS);
        assertRule(Set.of(DEDUP), ALL, ALONGSIDE, CANCELS, REFUSED);
        assertRule(EXCLUSIVE, Set.of(DEDUP), REFUSED);
        EXCLUSIVE.forEach(second -> assertFalse(OperationTable.overtakes(DEDUP, second), second.name()));
    }

    @Test
    void aCapturedSnapshotSurvivesStopsButKeepsItsLayers() {
        assertRule(Set.of(STORE), Set.of(START, STOP, KILL, REMOVE, WAKE, MIGRATE_OUT), ALONGSIDE);
        assertRule(Set.of(STORE), Set.of(SNAPSHOT, RESTORE, CHANGE, SLEEP), WAITS);
    }

    @Test
    void accessWaitsOnlyWhileTheGuestIsBeingSuspendedOrResumed() {
        for (OperationKind first : ALL) {
            assertEquals(
                    first.suspendsOrResumes() ? WAITS : ALONGSIDE, OperationTable.rule(first, ACCESS), first.name());
        }
    }
}
