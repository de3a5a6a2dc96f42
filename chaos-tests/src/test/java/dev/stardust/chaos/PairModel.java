package dev.stardust.chaos;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.regex.Pattern;

/**
 * The outcomes that the manual allows when two commands reach a VM with the test guest at the same time. Each command
 * is a list of atomic steps. The steps of two commands interleave in any order, and one command may cancel or block the
 * other.
 */
final class PairModel {
    /** The memory of a new VM, and of the snapshot that {@link Command#RESTORE} restores. */
    static final int FIRST_MIB = 32;

    enum Phase {
        RUNNING,
        PAUSED,
        SLEEPING,
        STOPPED,
        GONE
    }

    /**
     * A VM, relative to the start of the pair.
     *
     * @param moved whether it is on the other host
     * @param rewound whether its running guest was booted or restored
     */
    record State(Phase phase, int memoryMib, boolean moved, boolean rewound) {
        static final State GONE = new State(Phase.GONE, 0, false, false);

        State in(Phase next) {
            return new State(next, memoryMib, moved, rewound);
        }

        /** Only a running guest shows whether it was rewound. */
        State observable() {
            return phase == Phase.GONE ? GONE : new State(phase, memoryMib, moved, rewound && phase == Phase.RUNNING);
        }
    }

    /** How a command ends: its exit codes, and a phrase of its error message that names the cause. */
    @SuppressWarnings("ImmutableEnumChecker") // The collection is immutable.
    enum Result {
        OK("", 0),
        MISSING("no VM|no longer (on this host|exists)|not on this host|was removed", 3, 4, 6),
        IS_RUNNING("(is|state is) running", 4),
        IS_PAUSED("(is|state is) paused", 4, 6),
        IS_SLEEPING("(is|state is) sleeping", 4, 6),
        IS_STOPPED("(is|state is) (stopped|not running)", 4, 6),
        ALREADY_MOVED("is already on", 4),
        NEEDS_RESTART("without a restart", 4),
        CANCELLED("cancelled|stopp(ed|ing)|shutting down|removed|is gone", 4, 6),
        MIGRATING("migrat(ing|ed|ion)|outgoing|incoming|mov(ed|ing)", 4, 6),
        /** The VM changed its state after the way of its move was chosen. */
        CHANGED("[Tt]ry again", 4, 6),
        BUSY("is busy|just changed|is (starting|restarting|being restored|being updated)", 4, 6);

        private final Pattern cause;
        private final Set<Integer> codes;

        Result(String cause, Integer... codes) {
            this.cause = Pattern.compile(cause);
            this.codes = Set.of(codes);
        }

        boolean matches(Cli.Answer answer) {
            return codes.contains(answer.code()) && cause.matcher(answer.err()).find();
        }
    }

    private enum Step {
        START,
        STOP,
        REQUIRE_NOT_STOPPED,
        WAKE_IF_SLEEPING,
        SAVE_ALL,
        SAVE_DISKS,
        RESTORE,
        RESIZE,
        PAUSE,
        UNPAUSE,
        SLEEP,
        WAKE,
        MOVE,
        REMOVE
    }

    @SuppressWarnings("ImmutableEnumChecker") // The collection is immutable.
    enum Command {
        START(Step.START),
        STOP(Step.STOP),
        KILL(Step.REQUIRE_NOT_STOPPED, Step.STOP),
        RESTART(Step.STOP, Step.START),
        SNAPSHOT(Step.WAKE_IF_SLEEPING, Step.SAVE_ALL),
        DISK_SNAPSHOT(Step.SAVE_DISKS),
        RESTORE(Step.RESTORE),
        UPDATE(Step.WAKE_IF_SLEEPING, Step.RESIZE),
        PAUSE(Step.PAUSE),
        UNPAUSE(Step.UNPAUSE),
        SLEEP(Step.SLEEP),
        WAKE(Step.WAKE),
        MIGRATE(Step.WAKE_IF_SLEEPING, Step.MOVE),
        REMOVE(Step.REMOVE);

        private final List<Step> steps;

        Command(Step... steps) {
            this.steps = List.of(steps);
        }
    }

    record Outcome(Result first, Result second, State state) {}

    /** A command that has taken {@code done} steps. Its result is null until it has ended.
     *
     * @param woke whether it is a migration that has woken the VM, and may still put it back to sleep
     */
    private record Progress(Command command, int done, Result result, boolean woke) {
        Progress end(Result how) {
            return new Progress(command, done, how, woke);
        }
    }

    private record Effect(Result result, State state) {}

    private final int wantedMib;
    private final Set<Outcome> outcomes = new HashSet<>();

    private PairModel(int wantedMib) {
        this.wantedMib = wantedMib;
    }

    /** @param wantedMib the memory that {@link Command#UPDATE} asks for */
    static Set<Outcome> outcomes(State before, Command first, Command second, int wantedMib) {
        PairModel model = new PairModel(wantedMib);
        model.explore(before, new Progress(first, 0, null, false), new Progress(second, 0, null, false));
        return model.outcomes;
    }

    private void explore(State vm, Progress first, Progress second) {
        if (first.result() != null && second.result() != null) {
            outcomes.add(new Outcome(first.result(), second.result(), vm.observable()));
        }
        advance(vm, first, second, (next, progress) -> explore(next, progress, second));
        advance(vm, second, first, (next, progress) -> explore(next, first, progress));
    }

    private void advance(State vm, Progress own, Progress other, BiConsumer<State, Progress> then) {
        if (own.result() != null) {
            boolean keptAwake = other.command() == Command.WAKE && other.result() == Result.OK;
            if (own.woke() && !keptAwake && vm.phase() == Phase.RUNNING) {
                then.accept(vm.in(Phase.SLEEPING), new Progress(own.command(), own.done(), own.result(), false));
            }
            return;
        }
        List<Step> steps = own.command().steps;
        Step step = steps.get(own.done());
        Effect effect = apply(step, vm);
        boolean ends = effect.result() != Result.OK || own.done() + 1 == steps.size();
        boolean woke = own.woke() || (own.command() == Command.MIGRATE && vm.phase() == Phase.SLEEPING);
        then.accept(effect.state(), new Progress(own.command(), own.done() + 1, ends ? effect.result() : null, woke));
        if (other.result() == null) {
            interference(step, other.command()).forEach(result -> then.accept(vm, own.end(result)));
            if (step == Step.MOVE && other.command() != Command.MIGRATE) {
                then.accept(vm, own.end(Result.CHANGED));
            }
        }
    }

    /** Returns how a step can fail, without any effect, because another command is in progress. */
    private static Set<Result> interference(Step step, Command other) {
        if (step == Step.STOP || step == Step.REQUIRE_NOT_STOPPED || step == Step.REMOVE) {
            return Set.of();
        }
        // The scheduler runs one of these at a time for a VM.
        boolean scheduled = step == Step.RESTORE || step == Step.RESIZE || step == Step.MOVE;
        boolean exclusive = scheduled || step == Step.START;
        return switch (other) {
            case STOP, KILL -> Set.of(Result.CANCELLED);
            case REMOVE -> Set.of(Result.CANCELLED, Result.MISSING);
            case RESTART -> exclusive ? Set.of(Result.CANCELLED, Result.BUSY) : Set.of(Result.CANCELLED);
            case MIGRATE -> scheduled ? Set.of(Result.MIGRATING, Result.BUSY) : Set.of(Result.MIGRATING);
            case START -> step == Step.START || step == Step.MOVE ? Set.of(Result.BUSY) : Set.of();
            case RESTORE -> exclusive ? Set.of(Result.BUSY) : Set.of();
            case UPDATE -> scheduled ? Set.of(Result.BUSY) : Set.of();
            case SNAPSHOT, DISK_SNAPSHOT, PAUSE, UNPAUSE, SLEEP, WAKE -> Set.of();
        };
    }

    private Effect apply(Step step, State vm) {
        Phase phase = vm.phase();
        if (phase == Phase.GONE) {
            return new Effect(step == Step.REMOVE ? Result.OK : Result.MISSING, vm);
        }
        State running = vm.in(Phase.RUNNING);
        return switch (step) {
            case START ->
                phase == Phase.STOPPED
                        ? ok(new State(Phase.RUNNING, vm.memoryMib(), vm.moved(), true))
                        : from(vm, running, Phase.SLEEPING);
            case STOP -> ok(vm.in(Phase.STOPPED));
            case REQUIRE_NOT_STOPPED -> from(vm, vm, Phase.RUNNING, Phase.PAUSED, Phase.SLEEPING);
            case WAKE_IF_SLEEPING -> ok(phase == Phase.SLEEPING ? running : vm);
            case SAVE_ALL ->
                from(vm, phase == Phase.STOPPED ? vm : running, Phase.RUNNING, Phase.SLEEPING, Phase.STOPPED);
            case SAVE_DISKS -> ok(vm);
            case RESTORE -> ok(new State(Phase.RUNNING, FIRST_MIB, vm.moved(), true));
            case RESIZE -> resize(vm);
            case PAUSE -> from(vm, vm.in(Phase.PAUSED), Phase.RUNNING, Phase.PAUSED);
            case UNPAUSE -> from(vm, running, Phase.RUNNING, Phase.PAUSED);
            case SLEEP -> from(vm, vm.in(Phase.SLEEPING), Phase.RUNNING, Phase.PAUSED, Phase.SLEEPING);
            case WAKE -> from(vm, running, Phase.RUNNING, Phase.SLEEPING);
            case MOVE ->
                vm.moved()
                        ? new Effect(Result.ALREADY_MOVED, vm)
                        : ok(new State(phase, vm.memoryMib(), true, vm.rewound()));
            case REMOVE -> ok(State.GONE);
        };
    }

    /** The test guest has no hotplug, so only a stopped VM can change. */
    private Effect resize(State vm) {
        return switch (vm.phase()) {
            case STOPPED -> ok(new State(Phase.STOPPED, wantedMib, vm.moved(), vm.rewound()));
            case PAUSED -> new Effect(Result.IS_PAUSED, vm);
            default -> new Effect(vm.memoryMib() == wantedMib ? Result.OK : Result.NEEDS_RESTART, vm.in(Phase.RUNNING));
        };
    }

    private static Effect ok(State next) {
        return new Effect(Result.OK, next);
    }

    private static Effect from(State vm, State next, Phase... allowed) {
        return List.of(allowed).contains(vm.phase()) ? ok(next) : new Effect(Result.valueOf("IS_" + vm.phase()), vm);
    }
}
