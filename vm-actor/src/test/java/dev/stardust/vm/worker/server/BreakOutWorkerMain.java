package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.security.cipher.AesGcm;
import dev.stardust.cluster.security.cipher.NativeSha256;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.sandbox.Syscall;
import dev.stardust.vm.worker.protocol.BreakOut;
import dev.stardust.vm.worker.protocol.LazyRam;
import dev.stardust.vm.worker.protocol.PersistentBlock;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** A worker with fake machines that runs {@link BreakOut} attempts on request. */
public final class BreakOutWorkerMain {
    private static final int O_RDWR = 2;
    private static final int THREADS = 40;
    private static final int SYS_GETPID_OF_X32 = 0x4000_0000 | 39;

    private BreakOutWorkerMain() {}

    public static void main(String[] args) throws Exception {
        WorkerRuntime.run(
                Path.of(args[0]),
                Map.of(
                        "breakOut",
                        (arguments, vm, events) -> done(breakOut(arguments)),
                        "open",
                        (arguments, vm, events) ->
                                done(BreakOut.open(arguments.path("path").asText(), O_RDWR)),
                        "read",
                        (arguments, vm, events) ->
                                done(BreakOut.open(arguments.path("path").asText(), 0)),
                        "createUserfaultfd",
                        (arguments, vm, events) -> done(createUserfaultfd()),
                        "createPersistentMemory",
                        (arguments, vm, events) -> done(new PersistentBlock(1L << 32, 2 << 20, "")
                                .create()
                                .file()),
                        "loadCiphers",
                        (arguments, vm, events) -> done(AesGcm.loadLibrary()
                                && Sha256.end(NativeSha256.ifLoaded().orElseThrow())
                                        .equals(Sha256.of(""))),
                        "collectGarbage",
                        (arguments, vm, events) -> done(collectGarbage()),
                        "crash",
                        (arguments, vm, events) -> done(Libc.C.memset(1, 0, 1)),
                        "otherAbi",
                        (arguments, vm, events) -> done(Libc.C.syscall(SYS_GETPID_OF_X32, 0, 0, 0, 0, 0, 0))),
                FakeMachine::create);
        System.exit(0);
    }

    private static CompletableFuture<JsonNode> done(Object result) {
        return CompletableFuture.completedFuture(WorkerCodec.toTree(Map.of("result", result)));
    }

    private static int breakOut(JsonNode arguments) {
        return BreakOut.valueOf(arguments.path("attempt").asText())
                .attempt(new BreakOut.Target(
                        arguments.path("data").asText(),
                        arguments.path("folder").asText(),
                        arguments.path("pid").asLong()));
    }

    /** Returns the errno, or 0 on success. */
    private static int createUserfaultfd() {
        int device = Libc.open(LazyRam.DEVICE.toString(), OpenFlags.READ_ONLY);
        return Libc.C.syscall(Syscall.IOCTL.number(), device, LazyRam.NEW_USERFAULTFD, 0, 0, 0, 0) < 0
                ? Libc.errno()
                : 0;
    }

    /** Collects garbage while threads start and exit. Returns the number of threads that finished. */
    private static int collectGarbage() {
        List<CompletableFuture<Integer>> threads = new ArrayList<>();
        for (int i = 0; i < THREADS; i++) {
            threads.add(CompletableFuture.supplyAsync(
                    () -> new byte[1 << 20].length >> 20, task -> new Thread(task).start()));
            System.gc();
        }
        return threads.stream().mapToInt(CompletableFuture::join).sum();
    }
}
