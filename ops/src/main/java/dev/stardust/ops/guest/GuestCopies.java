package dev.stardust.ops.guest;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Guests.Part;
import dev.stardust.vm.actor.CopyOrder;
import dev.stardust.vm.actor.CopyPart;
import dev.stardust.vm.actor.CopyStep;
import dev.stardust.vm.actor.GuestRequest;
import java.util.concurrent.CompletionStage;

/** Forwards the steps of a file copy to or from a guest. */
public record GuestCopies(GuestSessions sessions) {
    public CompletionStage<Part> copy(String vm, String copy, CopyOrder order) {
        return sessions.<CopyPart>ask(
                        vm,
                        copy,
                        "starting a file copy with " + vm,
                        replyTo -> new GuestRequest.BeginCopy(vm, copy, order, replyTo))
                .thenApply(GuestCopies::describeCopy);
    }

    public CompletionStage<Part> step(String vm, String copy, CopyStep next) {
        return sessions.<CopyPart>ask(
                        vm,
                        copy,
                        "copying a file to or from " + vm,
                        replyTo -> new GuestRequest.AtCopy(vm, copy, next, replyTo))
                .thenApply(GuestCopies::describeCopy);
    }

    private static Part describeCopy(CopyPart part) {
        GuestSessions.requireNone(part.error(), ErrorCode.REFUSED);
        return new Part(part.data(), part.offset(), part.sizeBytes(), part.mode(), part.done());
    }
}
