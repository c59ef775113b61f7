package io.millrace.simulation;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Enumeration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;

/**
 * Loads a second copy of the broker and the Java client, which runs on the simulation. JRaft and
 * the client offer no way to inject their clocks, generators, threads and waits, so this loader
 * redirects those calls to {@code RedirectedCalls}. In the broker's classes, it changes only how
 * they wait for locks and {@linkplain MonitorRewriter monitors}.
 */
final class RewritingClassLoader extends ClassLoader {

  /**
   * JRaft, the module that replaces its threads, and the client. The checkers share the client's
   * descriptions of topics and queues with the first copy.
   */
  private static final Pattern REWRITTEN =
      Pattern.compile("(com.alipay.sofa.jraft|io.millrace.(jraft|pools|client(?!.admin)))\\..*");

  /** Leaves out the marks, because scenarios and results carry them from one copy to the other. */
  private static final Pattern COPIED =
      Pattern.compile(
          "(?s)io.millrace.(?!broker.common.Mark$)(broker|auth|queue|transaction|backup|journal|simulation.(platform|cluster))\\..*");

  private static final String TARGET = "io/millrace/simulation/platform/RedirectedCalls";

  /** What the client creates instead. It iterates over tables whose keys have identity hashes. */
  private static final Map<String, String> REPLACED_IN_CLIENT =
      Map.of(
          "io/millrace/client/internal/util/TicksEventLoop",
          TARGET + "$ClientLoop",
          "java/util/HashMap",
          "java/util/LinkedHashMap",
          "java/util/IdentityHashMap",
          "java/util/LinkedHashMap",
          "java/util/HashSet",
          "java/util/LinkedHashSet");

  private static final Set<String> REDIRECTED_IN_CLIENT =
      Set.of(
          "ConcurrentHashMap.newKeySet",
          "Runtime.addShutdownHook",
          "Math.random",
          "UUID.randomUUID",
          "SecureRandom.nextLong",
          "ThreadLocalRandom.nextLong",
          "CompletableFuture.get",
          "CompletableFuture.join",
          "ReentrantLock.newCondition",
          "Condition.awaitNanos",
          "Condition.signal",
          "Condition.signalAll");

  private static final Set<String> REDIRECTED =
      Set.of(
          "System.nanoTime",
          "System.currentTimeMillis",
          "ThreadLocalRandom.nextInt",
          "ThreadLocalRandom.nextDouble",
          "Map.copyOf",
          "Thread.start",
          "ThreadPoolExecutor.prestartCoreThread",
          "LockSupport.parkNanos",
          "LockSupport.unpark",
          "Bootstrap.channel",
          "RaftPools.limitedPool",
          "RaftPools.workerPool",
          "ThreadPoolExecutor.execute",
          "TickTimer.runAt",
          "Lock.lock",
          "ReentrantLock.lock",
          "CountDownLatch.await",
          "CountDownEvent.await",
          "ThreadHelper.onSpinWait",
          "RingBuffer.publishEvent",
          "Disruptor.shutdown",
          "NodeImpl.join",
          "NodeManager.add");

  private static final Set<String> REDIRECTED_IN_BROKER =
      Set.of(
          "ReentrantLock.lock",
          "ReentrantReadWriteLock$ReadLock.lock",
          "ReentrantReadWriteLock$WriteLock.lock");

  RewritingClassLoader() {
    super(RewritingClassLoader.class.getClassLoader());
    clearAssertionStatus();
    setPackageAssertionStatus("io.millrace", true);
  }

  @Override
  protected synchronized Class<?> loadClass(String name, boolean resolve)
      throws ClassNotFoundException {
    if (name.startsWith("org.rocksdb.")) {
      throw new ClassNotFoundException(name); // It has threads and files. Queues then use the heap.
    }
    boolean rewritten = REWRITTEN.matcher(name).matches();
    if (findLoadedClass(name) != null || !(rewritten || COPIED.matcher(name).matches())) {
      return super.loadClass(name, resolve);
    }
    try (InputStream in = getResourceAsStream(name.replace('.', '/') + ".class")) {
      if (in == null) {
        throw new ClassNotFoundException(name);
      }
      byte[] bytes =
          name.startsWith("io.millrace.simulation.")
              ? in.readAllBytes()
              : rewrite(in.readAllBytes(), name, rewritten ? REDIRECTED : REDIRECTED_IN_BROKER);
      return defineClass(name, bytes, 0, bytes.length);
    } catch (IOException e) {
      throw new ClassNotFoundException(name, e);
    }
  }

  /** Hides the other modules, so that a seed means the same on every class path. */
  @Override
  public Enumeration<URL> getResources(String name) throws IOException {
    List<URL> visible = new ArrayList<>();
    for (URL url : Collections.list(super.getResources(name))) {
      try (InputStream in = url.openStream()) {
        if (!name.endsWith("io.millrace.broker.Extension")
            || COPIED.matcher(new String(in.readAllBytes(), StandardCharsets.UTF_8)).matches()) {
          visible.add(url);
        }
      }
    }
    return Collections.enumeration(visible);
  }

  private static byte[] rewrite(byte[] original, String className, Set<String> redirected) {
    boolean inClient = className.startsWith("io.millrace.client.");
    var writer = new ClassWriter(0);
    var visitor =
        new ClassVisitor(Opcodes.ASM9, writer) {
          @Override
          public MethodVisitor visitMethod(
              int access, String name, String type, String signature, String[] exceptions) {
            return new Redirector(
                super.visitMethod(access, name, type, signature, exceptions), redirected, inClient);
          }
        };
    var reader = new ClassReader(original);
    reader.accept(inClient ? visitor : new MonitorRewriter(visitor, reader.getClassName()), 0);
    return writer.toByteArray();
  }

  /** Turns {@code latch.await()} into {@code RedirectedCalls.await(latch)}, and so on. */
  private static final class Redirector extends MethodVisitor {
    private final Set<String> redirected;
    private final boolean inClient;

    Redirector(MethodVisitor next, Set<String> redirected, boolean inClient) {
      super(Opcodes.ASM9, next);
      this.redirected = redirected;
      this.inClient = inClient;
    }

    private String replaced(String type) {
      return inClient ? REPLACED_IN_CLIENT.getOrDefault(type, type) : type;
    }

    @Override
    public void visitTypeInsn(int opcode, String type) {
      super.visitTypeInsn(opcode, replaced(type));
    }

    @Override
    public void visitMethodInsn(
        int opcode, String owner, String name, String type, boolean isInterface) {
      String method = owner.substring(owner.lastIndexOf('/') + 1) + "." + name;
      boolean isInitOrSuper = opcode == Opcodes.INVOKESPECIAL;
      if (redirected.contains(method)
          || (inClient && !isInitOrSuper && REDIRECTED_IN_CLIENT.contains(method))) {
        String staticType =
            opcode == Opcodes.INVOKESTATIC ? type : "(L" + owner + ";" + type.substring(1);
        // The client uses a concurrent key set only as a Set.
        super.visitMethodInsn(
            Opcodes.INVOKESTATIC,
            TARGET,
            name,
            staticType.replace("concurrent/ConcurrentHashMap$KeySetView", "Set"),
            false);
      } else {
        super.visitMethodInsn(
            opcode, isInitOrSuper ? replaced(owner) : owner, name, type, isInterface);
      }
    }
  }
}
