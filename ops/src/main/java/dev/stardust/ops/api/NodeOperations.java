package dev.stardust.ops.api;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.actor.CopyOrder;
import dev.stardust.vm.actor.CopyStep;
import dev.stardust.vm.actor.GuestInput;
import dev.stardust.vm.actor.GuestOrder;
import java.util.concurrent.CompletionStage;

/**
 * The operations of an embedded node, with the JSON responses of the HTTP API. A refused request fails with a {@code ClusterException}.
 *
 * @deprecated Gets no new operations. Use {@code EmbeddedNode.ask} with the constant of {@code dev.stardust.ops.resource} that each method names.
 */
@Deprecated
public interface NodeOperations {
    /** See {@code Nodes.SELF}. */
    JsonNode node();

    /** See {@code Nodes.INIT}. */
    CompletionStage<JsonNode> init();

    /** See {@code Nodes.JOIN}. */
    CompletionStage<JsonNode> join(String member);

    /** See {@code Nodes.ADMIT}. */
    CompletionStage<JsonNode> admit(JsonNode newcomer);

    /** See {@code Nodes.CLUSTER}. */
    CompletionStage<JsonNode> cluster();

    /** See {@code Nodes.HOSTS}. */
    CompletionStage<JsonNode> hosts();

    /** See {@code Images.LIST}. */
    CompletionStage<JsonNode> images();

    /** See {@code Images.IMPORT}. */
    CompletionStage<JsonNode> importImage(ImageRequest image, Job job);

    /** See {@code Images.KERNELS}. */
    CompletionStage<JsonNode> kernels();

    /** See {@code Images.IMPORT_KERNEL}. */
    CompletionStage<JsonNode> importKernel(KernelRequest kernel, Job job);

    /** See {@code Images.SET_DEFAULT_KERNEL}. */
    CompletionStage<JsonNode> setDefaultKernel(String name);

    /** See {@code Images.REMOVE_KERNEL}. */
    CompletionStage<JsonNode> removeKernel(String name, boolean force);

    /** See {@code Volumes.LIST}. */
    CompletionStage<JsonNode> volumes();

    /** See {@code Volumes.CREATE}. */
    CompletionStage<JsonNode> createVolume(VolumeRequest volume);

    /** See {@code Volumes.REMOVE}. */
    CompletionStage<JsonNode> removeVolume(String name);

    /** See {@code Images.BASES}. */
    CompletionStage<JsonNode> bases();

    /** See {@code Images.SAVE_BASE}. */
    CompletionStage<JsonNode> saveBase(String base, String vm, String when);

    /** See {@code Deployments.VALIDATE}. */
    CompletionStage<JsonNode> validate(String fileName, String text);

    /** See {@code Deployments.DEPLOY}. */
    CompletionStage<JsonNode> deploy(String fileName, String text);

    /** See {@code Vms.RUN}. */
    CompletionStage<JsonNode> run(JsonNode vm);

    /** See {@code Vms.LIST}. */
    CompletionStage<JsonNode> vms();

    /** See {@code Vms.GET}. */
    CompletionStage<JsonNode> vm(String name);

    /** See {@code Vms.DEVICES}. */
    CompletionStage<JsonNode> devices(String vm);

    /** See {@code Guests.LOG}. */
    CompletionStage<JsonNode> log(String vm, long offset);

    /** See {@code Guests.CONSOLE}. */
    CompletionStage<JsonNode> console(String vm, ConsoleInput input);

    /** See {@code Guests.BEGIN}. */
    CompletionStage<JsonNode> beginInGuest(String vm, String session, GuestOrder order);

    /** See {@code Guests.INPUT}. */
    CompletionStage<JsonNode> putToGuest(String vm, String session, GuestInput input);

    /** See {@code Guests.OUTPUT}. */
    CompletionStage<JsonNode> fetchFromGuest(String vm, String session);

    /** See {@code Guests.COPY}. */
    CompletionStage<JsonNode> beginCopy(String vm, String copy, CopyOrder order);

    /** See {@code Guests.STEP}. */
    CompletionStage<JsonNode> copy(String vm, String copy, CopyStep step);

    /** See {@code Vms.SHUT_DOWN}. */
    CompletionStage<JsonNode> shutDown(String vm);

    /** See {@code Vms.STOP}. */
    CompletionStage<JsonNode> stop(String vm);

    /** See {@code Vms.POWER_BUTTON}. */
    CompletionStage<JsonNode> pressPowerButton(String vm);

    /** See {@code Vms.BALLOON}. */
    CompletionStage<JsonNode> setBalloon(String vm, String target);

    /** See {@code Vms.START}. */
    CompletionStage<JsonNode> start(String vm);

    /** See {@code Vms.REMOVE}. */
    CompletionStage<JsonNode> remove(String vm, boolean force);

    /** See {@code Vms.MIGRATE}. */
    CompletionStage<JsonNode> migrate(String vm, String toHost, Job job);
}
