package dev.stardust.ops.node;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.ConsoleInput;
import dev.stardust.ops.api.ImageRequest;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.KernelRequest;
import dev.stardust.ops.api.NodeOperations;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.VolumeRequest;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.actor.CopyOrder;
import dev.stardust.vm.actor.CopyStep;
import dev.stardust.vm.actor.GuestInput;
import dev.stardust.vm.actor.GuestOrder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletionStage;

/** Maps the deprecated {@link NodeOperations} onto a node's routes. */
@SuppressWarnings("deprecation")
final class OperationsAdapter implements NodeOperations {
    private final Routes routes;

    OperationsAdapter(Routes routes) {
        this.routes = routes;
    }

    /** Turns name, value, name, value into the parameters of a {@link Call}. */
    static Map<String, List<String>> parameters(String... pairs) {
        Map<String, List<String>> named = new HashMap<>();
        for (int i = 0; i < pairs.length; i += 2) {
            named.put(pairs[i], List.of(pairs[i + 1]));
        }
        return named;
    }

    private <Q> CompletionStage<JsonNode> ask(Operation<Q, ?> operation, Q body, String... pairs) {
        return ask(new Job(""), operation, body, pairs);
    }

    private <Q> CompletionStage<JsonNode> ask(Job job, Operation<Q, ?> operation, Q body, String... pairs) {
        return routes.ask(operation, new Call<>(body, parameters(pairs), job)).thenApply(OperationsAdapter::json);
    }

    /** Goes through text, so that bytes are base64 strings as they are over HTTP. */
    private static JsonNode json(Object response) {
        try {
            return Api.JSON.readTree(Api.JSON.writeValueAsBytes(response));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String path(Path file) {
        return file == null ? null : file.toAbsolutePath().toString();
    }

    @Override
    public JsonNode node() {
        return ask(Nodes.SELF, null).toCompletableFuture().join();
    }

    @Override
    public CompletionStage<JsonNode> init() {
        return ask(Nodes.INIT, null);
    }

    @Override
    public CompletionStage<JsonNode> join(String member) {
        return ask(Nodes.JOIN, new Nodes.Join(member));
    }

    @Override
    public CompletionStage<JsonNode> admit(JsonNode newcomer) {
        return ask(Nodes.ADMIT, Api.JSON.convertValue(newcomer, Nodes.Newcomer.class));
    }

    @Override
    public CompletionStage<JsonNode> cluster() {
        return ask(Nodes.CLUSTER, null);
    }

    @Override
    public CompletionStage<JsonNode> hosts() {
        return ask(Nodes.HOSTS, null);
    }

    @Override
    public CompletionStage<JsonNode> images() {
        return ask(Images.LIST, null);
    }

    @Override
    public CompletionStage<JsonNode> importImage(ImageRequest image, Job job) {
        ObjectNode boot = Api.JSON.valueToTree(image.boot());
        boot.put("mode", image.boot().mode().name().toLowerCase(Locale.ROOT));
        return ask(job, Images.IMPORT, new Images.Import(image.name(), path(image.file()), boot));
    }

    @Override
    public CompletionStage<JsonNode> kernels() {
        return ask(Images.KERNELS, null);
    }

    @Override
    public CompletionStage<JsonNode> importKernel(KernelRequest kernel, Job job) {
        return ask(
                job,
                Images.IMPORT_KERNEL,
                new Images.KernelImport(kernel.name(), path(kernel.file()), path(kernel.modules())));
    }

    @Override
    public CompletionStage<JsonNode> setDefaultKernel(String name) {
        return ask(Images.SET_DEFAULT_KERNEL, null, "kernel", name);
    }

    @Override
    public CompletionStage<JsonNode> removeKernel(String name, boolean force) {
        return ask(Images.REMOVE_KERNEL, null, "kernel", name, "force", Boolean.toString(force));
    }

    @Override
    public CompletionStage<JsonNode> volumes() {
        return ask(Volumes.LIST, null);
    }

    @Override
    public CompletionStage<JsonNode> createVolume(VolumeRequest volume) {
        return ask(Volumes.CREATE, new Volumes.Create(volume.name(), volume.size(), volume.host()));
    }

    @Override
    public CompletionStage<JsonNode> removeVolume(String name) {
        return ask(Volumes.REMOVE, null, "volume", name);
    }

    @Override
    public CompletionStage<JsonNode> bases() {
        return ask(Images.BASES, null);
    }

    @Override
    public CompletionStage<JsonNode> saveBase(String base, String vm, String when) {
        return ask(Images.SAVE_BASE, new Images.Save(base, vm, when));
    }

    @Override
    public CompletionStage<JsonNode> validate(String fileName, String text) {
        return ask(Deployments.VALIDATE, text, ApiServer.FILE_NAME, fileName);
    }

    @Override
    public CompletionStage<JsonNode> deploy(String fileName, String text) {
        return ask(Deployments.DEPLOY, text, ApiServer.FILE_NAME, fileName);
    }

    @Override
    public CompletionStage<JsonNode> run(JsonNode vm) {
        return ask(Vms.RUN, vm);
    }

    @Override
    public CompletionStage<JsonNode> vms() {
        return ask(Vms.LIST, null);
    }

    @Override
    public CompletionStage<JsonNode> vm(String name) {
        return ask(Vms.GET, null, "vm", name);
    }

    @Override
    public CompletionStage<JsonNode> devices(String vm) {
        return ask(Vms.DEVICES, null, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> log(String vm, long offset) {
        return ask(Guests.LOG, null, "vm", vm, "offset", Long.toString(offset));
    }

    @Override
    public CompletionStage<JsonNode> console(String vm, ConsoleInput input) {
        return ask(
                Guests.CONSOLE,
                new Guests.Typed(input.session(), input.serial(), input.bytes(), input.columns(), input.rows()),
                "vm",
                vm);
    }

    @Override
    public CompletionStage<JsonNode> beginInGuest(String vm, String session, GuestOrder order) {
        Guests.Order body = new Guests.Order(
                session,
                order.command(),
                order.variables(),
                order.folder(),
                order.user(),
                order.columns(),
                order.rows(),
                order.input(),
                order.expected());
        return ask(Guests.BEGIN, body, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> putToGuest(String vm, String session, GuestInput input) {
        Guests.Input body = new Guests.Input(
                input.bytes(), input.end(), input.signal(), input.columns(), input.rows(), input.leave());
        return ask(Guests.INPUT, body, "vm", vm, "session", session);
    }

    @Override
    public CompletionStage<JsonNode> fetchFromGuest(String vm, String session) {
        return ask(Guests.OUTPUT, null, "vm", vm, "session", session);
    }

    @Override
    public CompletionStage<JsonNode> beginCopy(String vm, String copy, CopyOrder order) {
        Guests.Copy body = new Guests.Copy(
                copy,
                order.toGuest(),
                order.path(),
                order.source(),
                order.sizeBytes(),
                order.mode(),
                order.modifiedMs());
        return ask(Guests.COPY, body, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> copy(String vm, String copy, CopyStep step) {
        Guests.Step body = new Guests.Step(step.what().name().toLowerCase(Locale.ROOT), step.offset(), step.data());
        return ask(Guests.STEP, body, "vm", vm, "copy", copy);
    }

    @Override
    public CompletionStage<JsonNode> shutDown(String vm) {
        return ask(Vms.SHUT_DOWN, null, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> stop(String vm) {
        return ask(Vms.STOP, null, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> pressPowerButton(String vm) {
        return ask(Vms.POWER_BUTTON, null, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> setBalloon(String vm, String target) {
        return ask(Vms.BALLOON, new Vms.Balloon(target), "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> start(String vm) {
        return ask(Vms.START, null, "vm", vm);
    }

    @Override
    public CompletionStage<JsonNode> remove(String vm, boolean force) {
        return ask(Vms.REMOVE, null, "vm", vm, "force", Boolean.toString(force));
    }

    @Override
    public CompletionStage<JsonNode> migrate(String vm, String toHost, Job job) {
        return ask(job, Vms.MIGRATE, new Vms.Migrate(toHost), "vm", vm);
    }
}
