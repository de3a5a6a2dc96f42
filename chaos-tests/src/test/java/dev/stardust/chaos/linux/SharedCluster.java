package dev.stardust.chaos.linux;

import dev.stardust.chaos.Operator;
import java.nio.file.Files;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.opentest4j.TestAbortedException;

/**
 * Injects a cluster of three node processes with the image busybox, which the next class gets too, without its VMs and
 * volumes. Only one such cluster runs at a time, so the classes that use the same type have consecutive values of
 * {@code @Order}. A test that leaves the cluster damaged closes it.
 */
final class SharedCluster implements ParameterResolver, TestExecutionExceptionHandler {
    /** A cluster that can be shared. Closing deletes its directory, and may be repeated. */
    interface Hosts extends AutoCloseable {
        Operator user();

        default boolean isClosed() {
            return Files.notExists(user().nodes().directory());
        }

        @Override
        void close();
    }

    private static final class Slot implements ExtensionContext.Store.CloseableResource {
        private Hosts hosts;
        private boolean failed;

        Slot() {
            Runtime.getRuntime().addShutdownHook(new Thread(this::close, "end-shared-cluster"));
        }

        @Override
        public synchronized void close() {
            failed = false;
            if (hosts != null) {
                hosts.close();
                hosts = null;
            }
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return Hosts.class.isAssignableFrom(parameter.getParameter().getType());
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        if (type == NetworkHosts.class) {
            ContainerRequirements.assumeContainers();
        }
        Slot slot = slot(context);
        try {
            if (type.isInstance(slot.hosts) && !slot.hosts.isClosed() && !slot.failed) {
                slot.hosts.user().removeEverything();
            } else {
                slot.close();
                slot.hosts = type == NetworkHosts.class ? NetworkHosts.started() : ThreeHosts.start();
                SmallKernel.buildBusybox(slot.hosts.user().cli());
            }
            return slot.hosts;
        } catch (Exception e) {
            slot.close();
            throw new ParameterResolutionException("cannot prepare the cluster: " + e, e);
        }
    }

    @Override
    public void handleTestExecutionException(ExtensionContext context, Throwable failure) throws Throwable {
        Slot slot = slot(context);
        if (slot.hosts != null && !slot.hosts.isClosed() && !(failure instanceof TestAbortedException)) {
            failure.addSuppressed(
                    new AssertionError(RecentLogs.of(slot.hosts.user().nodes())));
            slot.failed = true;
        }
        throw failure;
    }

    private static Slot slot(ExtensionContext context) {
        return context.getRoot()
                .getStore(ExtensionContext.Namespace.create(SharedCluster.class))
                .getOrComputeIfAbsent(Slot.class);
    }
}
