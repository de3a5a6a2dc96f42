package dev.stardust.ops.workload.guest;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Guests.Part;
import dev.stardust.vm.host.CopyRequest;
import dev.stardust.vm.host.CopyResponse;
import dev.stardust.vm.host.CopyStep;
import dev.stardust.vm.host.GuestRequest;
import java.util.concurrent.CompletionStage;

/** Forwards the steps of a file copy to or from a guest. */
public record GuestCopies(GuestSessions sessions) {
    public CompletionStage<Part> copy(String vm, String copy, CopyRequest order) {
        return sessions.<CopyResponse>ask(
                        vm,
                        copy,
                        "starting a file copy with " + vm,
                        replyTo -> new GuestRequest.StartCopy(vm, copy, order, replyTo))
                .thenApply(GuestCopies::describeCopy);
    }

    public CompletionStage<Part> step(String vm, String copy, CopyStep next) {
        return sessions.<CopyResponse>ask(
                        vm,
                        copy,
                        "copying a file to or from " + vm,
                        replyTo -> new GuestRequest.CopyExchange(vm, copy, next, replyTo))
                .thenApply(GuestCopies::describeCopy);
    }

    private static Part describeCopy(CopyResponse part) {
        GuestSessions.requireNone(part.error(), ErrorCode.REFUSED);
        return new Part(part.data(), part.offset(), part.sizeBytes(), part.mode(), part.done());
    }
}
