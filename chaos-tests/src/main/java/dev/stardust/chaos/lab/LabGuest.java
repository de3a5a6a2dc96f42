package dev.stardust.chaos.lab;

import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/** A VM started by a lab test case, with access to its serial output. Every wait fails at the case's timeout. */
public final class LabGuest {
    /** Poll rarely, because in a single-CPU lab machine each poll takes time from the guest. */
    private static final int LOOK_MS = 100;

    /** A guest without a VM exit for this long is stuck, even on a busy machine. */
    private static final long STILL_LIMIT_NS = TimeUnit.MINUTES.toNanos(1);

    private static final int STEP_LIMIT_S = 30;

    private final KvmMachine machine;
    private final Path serialLog;
    private final long deadlineNs;

    LabGuest(KvmMachine machine, Path serialLog, long deadlineNs) {
        this.machine = machine;
        this.serialLog = serialLog;
        this.deadlineNs = deadlineNs;
    }

    public KvmMachine machine() {
        return machine;
    }

    /** Starts or resumes the guest. */
    public void resume() {
        await(machine.resume());
    }

    /** The complete lines of serial output so far. */
    public List<String> lines() {
        String text = output();
        int end = text.lastIndexOf('\n');
        return text.substring(0, end + 1).lines().map(String::strip).toList();
    }

    private String output() {
        try {
            return new String(Files.readAllBytes(serialLog), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + serialLog, e);
        }
    }

    /**
     * Waits until the serial log has a line that contains the text. Earlier lines count too.
     *
     * @return the first such line
     * @throws CaseFailure if the guest stops first, or the case times out
     */
    public String awaitLine(String text) {
        return poll("no line with '" + text + "'", () -> {
            // Read the status before the log, so that the log of a stopped guest is complete.
            MachineStatus status = machine.statusNow();
            Optional<String> line =
                    lines().stream().filter(l -> l.contains(text)).findFirst();
            if (line.isEmpty() && isOver(status)) {
                throw new CaseFailure("no line with '" + text + "' before the VM stopped: " + status);
            }
            return line;
        });
    }

    /**
     * Waits until a condition is true.
     *
     * @param what describes the condition in error messages
     * @throws CaseFailure if the guest stops first, or the case times out
     */
    public void awaitThat(String what, BooleanSupplier holds) {
        poll(what + ": not seen", () -> {
            MachineStatus status = machine.statusNow();
            boolean seen = holds.getAsBoolean();
            LabContext.check(seen || !isOver(status), what + ": not seen before the VM stopped: " + status);
            return seen ? Optional.of(true) : Optional.empty();
        });
    }

    /**
     * Waits until the guest has powered off or requested a reset.
     *
     * @throws CaseFailure if the VM fails, or the case times out
     */
    public MachineStatus awaitEnd() {
        MachineStatus end = awaitOver();
        LabContext.check(end.phase() == Phase.ENDED, "the VM failed: " + end);
        return end;
    }

    /** Waits until the VM has stopped or failed. */
    public MachineStatus awaitOver() {
        return poll("the VM did not stop", () -> {
            MachineStatus status = machine.statusNow();
            return isOver(status) ? Optional.of(status) : Optional.empty();
        });
    }

    private static boolean isOver(MachineStatus status) {
        return status.phase() == Phase.ENDED || status.phase() == Phase.FAILED;
    }

    private <T> T poll(String otherwise, Supplier<Optional<T>> question) {
        long exits = -1;
        long movedNs = System.nanoTime();
        while (System.nanoTime() < deadlineNs && System.nanoTime() - movedNs < STILL_LIMIT_NS) {
            Optional<T> answer = question.get();
            if (answer.isPresent()) {
                return answer.get();
            }
            if (machine.statusNow().exits() != exits) {
                exits = machine.statusNow().exits();
                movedNs = System.nanoTime();
            }
            try {
                Thread.sleep(LOOK_MS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new CaseFailure("interrupted: " + otherwise);
            }
        }
        throw new CaseFailure(
                otherwise + " within the case's time, or the guest was inactive for a minute; the machine: "
                        + machine.statusNow());
    }

    /** Waits for an asynchronous VM operation. */
    public static <T> T await(CompletionStage<T> step) {
        try {
            return step.toCompletableFuture().get(STEP_LIMIT_S, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
        } catch (TimeoutException e) {
            throw new IllegalStateException("a VM operation took more than " + STEP_LIMIT_S + " s", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CaseFailure("interrupted while waiting for a VM operation");
        }
    }

    void close() {
        await(machine.destroy());
    }
}
