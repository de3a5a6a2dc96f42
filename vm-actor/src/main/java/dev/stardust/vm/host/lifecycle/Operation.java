package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.service.VmHook;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * One entry of a VM's {@link OperationQueue}. Confined to the thread of its {@link VmActor}, apart from the methods that
 * ask about its cancellation.
 */
final class Operation implements VmHook.Cancellable {
    private final Consumer<VmReply> refusal;
    private final Consumer<Operation> body;
    private final boolean instant;
    private final CompletableFuture<OperationKind> cancellation = new CompletableFuture<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();
    private OperationKind kind;
    private String activity;
    private boolean shown;
    private boolean background;
    private Supplier<Operation> prerequisite = () -> null;
    private Runnable onCancel = () -> {};

    private Operation(OperationKind kind, Consumer<VmReply> refusal, Consumer<Operation> body, boolean instant) {
        this.kind = kind;
        this.refusal = refusal;
        this.body = body;
        this.instant = instant;
        activity = kind.activity();
        shown = !instant || kind.stopsVm();
    }

    /**
     * Creates an operation that lasts until it is passed to {@link OperationQueue#finish}.
     *
     * @param refusal receives the reason if the operation never runs
     */
    static Operation lasting(OperationKind kind, Consumer<VmReply> refusal, Consumer<Operation> body) {
        return new Operation(kind, refusal, body, false);
    }

    /** Creates an operation that ends when its body returns. It may have put the VM into a state that continues it. */
    static Operation instant(OperationKind kind, Consumer<VmReply> refusal, Runnable body) {
        return new Operation(kind, refusal, self -> body.run(), true);
    }

    /** Marks work that nobody waits for and that is tried again later. It is refused where the table lets it wait. */
    Operation inBackground() {
        background = true;
        return this;
    }

    /** Keeps the operation out of the VM's status. */
    Operation hide() {
        shown = false;
        return this;
    }

    /** Sets what must run first. The queue asks when it is this operation's turn; null means nothing. */
    Operation after(Supplier<Operation> first) {
        prerequisite = first;
        return this;
    }

    /** Continues a running operation as another kind. */
    void become(OperationKind next) {
        kind = next;
        activity = next.activity();
    }

    void describe(String progress) {
        activity = progress;
    }

    OperationKind kind() {
        return kind;
    }

    /** Returns the words that complete "the VM is ...". */
    String activity() {
        return activity;
    }

    /** Runs an action when the operation is cancelled, or at once if it is. It replaces any earlier action. */
    void onCancel(Runnable action) {
        onCancel = action;
        if (isCancelled()) {
            action.run();
        }
    }

    void cancel(OperationKind by) {
        if (cancellation.complete(by)) {
            onCancel.run();
        }
    }

    boolean isCancelled() {
        return cancellation.isDone();
    }

    @Override
    public void checkCancelled() {
        if (isCancelled()) {
            throw cancelled();
        }
    }

    @Override
    public <T> CompletableFuture<T> unlessCancelled(CompletionStage<T> step) {
        CompletableFuture<T> copy = step.toCompletableFuture().copy();
        var unused = cancellation.thenRun(() -> copy.completeExceptionally(cancelled()));
        return copy;
    }

    private ClusterException cancelled() {
        return new ClusterException(ErrorCode.CONFLICT, whyCancelled());
    }

    String whyCancelled() {
        return "the request was cancelled, because the VM is "
                + cancellation.join().activity();
    }

    /** Returns the message for a failure, which a cancellation has probably caused if there was one. */
    String explain(Throwable failure) {
        return Causes.text(failure) + (isCancelled() ? "; " + whyCancelled() : "");
    }

    CompletionStage<Void> ended() {
        return ended;
    }

    boolean isShown() {
        return shown && !isCancelled();
    }

    boolean isBackground() {
        return background;
    }

    Operation prerequisite() {
        return prerequisite.get();
    }

    /** Returns whether the operation has ended. */
    boolean run() {
        body.accept(this);
        return instant;
    }

    void refuse(VmReply reason) {
        refusal.accept(reason);
    }

    void end() {
        ended.complete(null);
    }
}
