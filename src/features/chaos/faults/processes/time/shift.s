# Replacements for three functions of the vDSO of x86-64. patch.ts holds their bytes, and a test
# compares the two. The parameters come first, so that they are aligned.

.intel_syntax noprefix

owner:        .long 0            # tells this experiment from others
clocks:       .long 0            # bit n: shift the clock with the id n
deadline:     .quad 0            # seconds on CLOCK_BOOTTIME
seconds:      .quad 0
nanoseconds:  .quad 0            # 0 to 999,999,999

clock_gettime:                   # rdi: clock id, rsi: struct timespec
  mov eax, 228
  syscall
  test eax, eax
  jnz 2f
  cmp edi, 31
  ja 2f
  mov ecx, [rip + clocks]
  bt ecx, edi
  jnc 2f
  mov r8, rsi
  sub rsp, 16
  mov edi, 7                     # CLOCK_BOOTTIME
  mov rsi, rsp
  mov eax, 228
  syscall
  pop rdx
  pop rcx
  cmp rdx, [rip + deadline]
  jge 2f
  mov rdx, [r8]
  mov rcx, [r8 + 8]
  add rdx, [rip + seconds]
  add rcx, [rip + nanoseconds]
  cmp rcx, 1000000000
  jl 1f
  sub rcx, 1000000000
  inc rdx
1:
  mov [r8], rdx
  mov [r8 + 8], rcx
2:
  ret

wall_clock:                      # returns seconds in rcx and nanoseconds in rax; keeps rdi
  push rdi
  sub rsp, 16
  xor edi, edi                   # CLOCK_REALTIME
  mov rsi, rsp
  call clock_gettime
  pop rcx
  pop rax
  pop rdi
  ret

gettimeofday:                    # rdi: struct timeval or null, rsi: struct timezone or null
  mov eax, 96
  syscall
  test eax, eax
  jnz 1f
  test rdi, rdi
  jz 1f
  call wall_clock
  mov [rdi], rcx
  xor edx, edx
  mov ecx, 1000
  div rcx
  mov [rdi + 8], rax
  xor eax, eax
1:
  ret

time:                            # rdi: time_t or null
  call wall_clock
  mov rax, rcx
  test rdi, rdi
  jz 1f
  mov [rdi], rax
1:
  ret
