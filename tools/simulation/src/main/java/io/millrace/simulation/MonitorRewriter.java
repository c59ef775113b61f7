package io.millrace.simulation;

import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;

/**
 * Has a task wait in simulated time before it enters a monitor that a suspended task holds, for
 * example during an fsync. The JVM would block the only thread that may run.
 *
 * <pre>
 * synchronized (lock) {...}          awaitMonitor(lock); synchronized (lock) {...}
 *
 * synchronized void sync() {...}     void sync() { awaitMonitor(this); sync$locked(); }
 *                                    synchronized void sync$locked() {...}
 * </pre>
 */
final class MonitorRewriter extends ClassVisitor implements Opcodes {

  private static final String TARGET = "io/millrace/simulation/platform/Monitors";

  private final String owner;

  MonitorRewriter(ClassVisitor next, String owner) {
    super(ASM9, next);
    this.owner = owner;
  }

  @Override
  public MethodVisitor visitMethod(
      int access, String name, String type, String signature, String[] exceptions) {
    if ((access & ACC_SYNCHRONIZED) == 0) {
      return rewriteBlocks(super.visitMethod(access, name, type, signature, exceptions));
    }
    String locked = name + "$locked";
    MethodVisitor wrapper =
        super.visitMethod(access & ~ACC_SYNCHRONIZED, name, type, signature, exceptions);
    awaitAndCall(wrapper, (access & ACC_STATIC) != 0, locked, type);
    int hidden = (access & ACC_STATIC) | ACC_PRIVATE | ACC_SYNCHRONIZED;
    return rewriteBlocks(super.visitMethod(hidden, locked, type, signature, exceptions));
  }

  private void awaitAndCall(MethodVisitor code, boolean isStatic, String name, String type) {
    code.visitCode();
    if (isStatic) {
      code.visitLdcInsn(Type.getObjectType(owner));
    } else {
      code.visitVarInsn(ALOAD, 0);
      code.visitInsn(DUP);
    }
    awaitMonitor(code);
    int slot = isStatic ? 0 : 1;
    for (Type argument : Type.getArgumentTypes(type)) {
      code.visitVarInsn(argument.getOpcode(ILOAD), slot);
      slot += argument.getSize();
    }
    code.visitMethodInsn(isStatic ? INVOKESTATIC : INVOKESPECIAL, owner, name, type, false);
    code.visitInsn(Type.getReturnType(type).getOpcode(IRETURN));
    code.visitMaxs(slot + 2, slot);
    code.visitEnd();
  }

  private static MethodVisitor rewriteBlocks(MethodVisitor next) {
    return new MethodVisitor(ASM9, next) {
      @Override
      public void visitInsn(int opcode) {
        if (opcode == MONITORENTER) {
          next.visitInsn(DUP);
          awaitMonitor(next);
        }
        next.visitInsn(opcode);
      }

      @Override
      public void visitMaxs(int maxStack, int maxLocals) {
        next.visitMaxs(maxStack + 1, maxLocals);
      }
    };
  }

  private static void awaitMonitor(MethodVisitor code) {
    code.visitMethodInsn(INVOKESTATIC, TARGET, "awaitMonitor", "(Ljava/lang/Object;)V", false);
  }
}
