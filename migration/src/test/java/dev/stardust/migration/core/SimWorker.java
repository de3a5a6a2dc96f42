package dev.stardust.migration.core;

import dev.stardust.migration.core.MachineReport.Kind;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/** The simulated worker processes and files of one host, which survive a crash of its node process. */
final class SimWorker {
    private final SimWorld world;
    private final String host;

    /** The host's files: attempts whose guest was started here. */
    private final Set<String> started = new HashSet<>();

    /** Those of {@code started} that are not yet on stable storage. */
    private final Set<String> unsynced = new HashSet<>();

    /** The entries of {@code started} that are only assumed, because of a power failure. */
    private final Set<String> assumed = new HashSet<>();

    SimMachine machine;
    private int life;
    private int operation;
    private int roundsSent;
    private int sessions;
    private Runnable onFinal = () -> {};
    private Consumer<String> onBroken = reason -> {};

    SimWorker(SimWorld world, String host) {
        this.world = world;
        this.host = host;
    }

    boolean hasStarted(Attempt attempt) {
        return started.contains(attempt.id());
    }

    /** Whether a power failure destroyed a copy that had not run, so that the protocol must assume that it started. */
    boolean assumesStarted(Attempt attempt) {
        return assumed.contains(attempt.id());
    }

    void kill() {
        life++;
        operation++;
        machine = null;
        onFinal = () -> {};
        onBroken = reason -> {};
    }

    /**
     * Loses unsynced start markers. The record of an incoming guest is durable and now belongs to an earlier boot, so
     * it counts as started.
     */
    void cutPower() {
        if (world.mutant.trustsOlderBoots()) {
            started.removeAll(unsynced);
        } else if (machine != null && isArriving()) {
            started.add(machine.tag.id());
            assumed.add(machine.tag.id());
        }
        unsynced.clear();
        kill();
    }

    private boolean isArriving() {
        return machine.kind == Kind.INCOMING || machine.kind == Kind.HELD || machine.aheadFrom >= 0;
    }

    MachineReport report(String attemptId) {
        if (machine == null) {
            return new MachineReport(started.contains(attemptId) ? Kind.STARTED_AND_GONE : Kind.NONE, Optional.empty());
        }
        return new MachineReport(machine.kind, Optional.ofNullable(machine.tag));
    }

    /** Executes a command. {@code answer} drops responses to a dead node process. */
    void run(WorkerCommand command, Consumer<Event> answer) {
        if (!(command instanceof WorkerCommand.Inspect)) {
            operation++;
            onFinal = () -> {};
            onBroken = reason -> {};
        }
        Consumer<String> fail = reason -> answer.accept(new Event.WorkerFailed(command, reason));
        Runnable ok = () -> answer.accept(new Event.WorkerDone(command, new WorkerResult.Ok()));
        Consumer<Boolean> handedOver =
                yes -> answer.accept(new Event.WorkerDone(command, new WorkerResult.HandedOver(yes)));
        if (world.workerFails()) {
            later(1, 30, () -> fail.accept("a fault of the simulation"));
        } else if (command instanceof WorkerCommand.Inspect c) {
            int at = life;
            world.clock.after(world.clock.between(1, 8), () -> {
                if (at == life) {
                    answer.accept(new Event.WorkerDone(c, new WorkerResult.Report(report(c.attemptId()))));
                }
            });
        } else if (command instanceof WorkerCommand.StartSend c) {
            later(1, 20, () -> startSend(c, ok, fail));
        } else if (command instanceof WorkerCommand.Round c) {
            later(5, 120, () -> round(c, answer, fail));
        } else if (command instanceof WorkerCommand.PauseAndFinal c) {
            later(1, 10, () -> pauseAndFinal(c, answer, ok, fail));
        } else if (command instanceof WorkerCommand.ResumeSource c) {
            later(1, 20, () -> resumeSource(c, ok, fail));
        } else if (command instanceof WorkerCommand.DiscardSource c) {
            later(1, 20, () -> {
                if (machine != null && machine.kind == Kind.PAUSED && machine.taggedBy(c.attempt())) {
                    machine = null;
                }
                ok.run();
            });
        } else if (command instanceof WorkerCommand.PrepareIncoming c) {
            later(5, 300, () -> prepare(c, answer, fail));
        } else if (command instanceof WorkerCommand.ReceiveAndHold c) {
            receive(c, handedOver, fail);
        } else if (command instanceof WorkerCommand.Withdraw c) {
            later(1, 20, () -> handedOver.accept(withdraw(c.attempt())));
        } else if (command instanceof WorkerCommand.ResumeTarget c) {
            later(0, 40, () -> resumeTarget(c, ok, fail));
        } else if (command instanceof WorkerCommand.DiscardIncoming c) {
            later(1, 20, () -> {
                if (machine != null && machine.taggedBy(c.attempt()) && isArriving()) {
                    machine = null;
                }
                ok.run();
            });
        }
    }

    /** Does the next part of the running command, unless another has superseded it or the worker died. */
    private void later(long least, long most, Runnable part) {
        int at = operation;
        world.clock.after(world.clock.between(least, most), () -> {
            if (at == operation) {
                part.run();
            }
        });
    }

    private void startSend(WorkerCommand.StartSend c, Runnable ok, Consumer<String> fail) {
        if (machine == null || machine.kind != Kind.RUNNING) {
            fail.accept("no running machine");
            return;
        }
        machine.tag = c.attempt();
        machine.session = c.session();
        machine.handedOver = false;
        roundsSent = 0;
        ok.run();
    }

    private void round(WorkerCommand.Round c, Consumer<Event> answer, Consumer<String> fail) {
        Optional<SimMachine> incoming = incoming(c.attempt());
        if (incoming.isEmpty() || world.partitioned(host, c.attempt().target())) {
            fail.accept("the stream broke");
            return;
        }
        incoming.get().rounds++;
        roundsSent++;
        long dirty = Math.max(0, world.clock.between(0, 4_000) - 500L * roundsSent);
        answer.accept(new Event.WorkerDone(
                c,
                new WorkerResult.Round(
                        new RoundStats(c.round(), 1_000, 1_000, 0, 0, 0, 0, 0, 4_096_000, 40_000, dirty))));
    }

    private void pauseAndFinal(
            WorkerCommand.PauseAndFinal c, Consumer<Event> answer, Runnable ok, Consumer<String> fail) {
        if (machine == null || machine.kind != Kind.RUNNING) {
            fail.accept("no running machine");
            return;
        }
        machine.kind = Kind.PAUSED;
        answer.accept(new Event.GuestPaused());
        later(1, 60, () -> {
            // There is no handover to older hosts or with replicated volumes. The stream may still break after a
            // handover.
            machine.handedOver = world.clock.chance(0.6);
            Optional<SimMachine> incoming = incoming(c.attempt());
            if (incoming.isEmpty()
                    || incoming.get().rounds != roundsSent
                    || world.partitioned(host, c.attempt().target())) {
                fail.accept("the stream broke");
                return;
            }
            incoming.get().version = machine.version;
            if (machine.handedOver) {
                world.worker(c.attempt().target()).takeOver(incoming.get());
            } else {
                incoming.get().finalCame = true;
                world.worker(c.attempt().target()).onFinal.run();
            }
            // All data may have arrived without the sender learning of it.
            later(0, 30, () -> {
                if (world.workerFails()) {
                    fail.accept("the last acknowledgement was lost");
                } else {
                    ok.run();
                }
            });
        });
    }

    private Optional<SimMachine> incoming(Attempt attempt) {
        SimMachine there = world.worker(attempt.target()).machine;
        boolean connected = there != null
                && there.kind == Kind.INCOMING
                && there.taggedBy(attempt)
                && machine != null
                && there.session.equals(machine.session)
                && !there.broken
                && !there.stopped;
        if (connected && world.workerFails()) {
            there.broken = true;
            world.worker(attempt.target()).onBroken.accept("the stream broke");
            return Optional.empty();
        }
        return connected ? Optional.of(there) : Optional.empty();
    }

    private boolean withdraw(Attempt attempt) {
        if (machine == null || !machine.taggedBy(attempt)) {
            return machine == null && attempt.source().equals(host);
        }
        machine.stopped = true;
        return attempt.source().equals(host) ? machine.handedOver : machine.kind == Kind.RUNNING;
    }

    /** The worker resumes the guest on its own, even if its node has died. */
    private void takeOver(SimMachine receiving) {
        world.clock.after(world.clock.between(1, world.workerFails() ? 3_000 : 40), () -> {
            if (machine == receiving && !receiving.stopped) {
                receiving.kind = Kind.RUNNING;
                receiving.aheadFrom = receiving.version;
                world.count("runs ahead");
                onFinal.run();
            }
        });
    }

    private void resumeSource(WorkerCommand.ResumeSource c, Runnable ok, Consumer<String> fail) {
        if (machine == null) {
            ok.run();
            return;
        }
        if (machine.kind != Kind.PAUSED && machine.kind != Kind.RUNNING) {
            fail.accept("no machine to resume");
            return;
        }
        machine.kind = Kind.RUNNING;
        machine.tag = null;
        machine.epoch = c.epoch();
        ok.run();
    }

    private void prepare(WorkerCommand.PrepareIncoming c, Consumer<Event> answer, Consumer<String> fail) {
        if (machine != null) {
            fail.accept("this host holds a copy of the VM");
            return;
        }
        machine = new SimMachine(Kind.INCOMING, c.attempt(), c.attempt().epoch() + 1);
        machine.session = host + "/" + life + "/" + ++sessions;
        answer.accept(new Event.WorkerDone(c, new WorkerResult.Session(machine.session)));
    }

    private void receive(WorkerCommand.ReceiveAndHold c, Consumer<Boolean> handedOver, Consumer<String> fail) {
        SimMachine receiving = machine;
        if (receiving == null || receiving.kind != Kind.INCOMING || !receiving.taggedBy(c.attempt())) {
            later(1, 5, () -> fail.accept("no incoming machine"));
            return;
        }
        onBroken = reason -> later(1, 50, () -> fail.accept(reason));
        onFinal = () -> later(1, 40, () -> {
            if (receiving.kind == Kind.INCOMING) {
                receiving.kind = Kind.HELD;
            }
            handedOver.accept(receiving.kind == Kind.RUNNING);
        });
        if (receiving.finalCame) {
            onFinal.run();
        }
    }

    private void resumeTarget(WorkerCommand.ResumeTarget c, Runnable ok, Consumer<String> fail) {
        boolean held = machine != null && machine.taggedBy(c.attempt());
        if (machine != null && !held && machine.kind == Kind.RUNNING && machine.epoch == c.epoch()) {
            ok.run();
        } else if (!held) {
            fail.accept("no held machine");
        } else {
            if (!world.mutant.forgetsStarts()) {
                String id = c.attempt().id();
                started.add(id);
                unsynced.add(id);
                world.clock.after(world.clock.between(5, 100), () -> unsynced.remove(id));
            }
            machine.aheadFrom = -1;
            later(0, 5, () -> {
                machine.kind = Kind.RUNNING;
                later(0, 5, () -> {
                    machine.tag = null;
                    machine.epoch = c.epoch();
                    later(0, 20, ok);
                });
            });
        }
    }
}
