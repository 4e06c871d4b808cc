-- Runs the regex programs that compile-regex.ts produces. The matcher backtracks, but never tries
-- an instruction twice at the same position (RE2's "bit state"). So its running time is at most the
-- program's size times the text's length.

local byte = string.byte

-- The operand of an `assert` instruction is a bit mask of these conditions.
local BEGIN_LINE, END_LINE, BEGIN_TEXT, END_TEXT, BOUNDARY, NO_BOUNDARY = 1, 2, 4, 8, 16, 32
local NEWLINE = 10
local REPLACEMENT_CHARACTER = 0xFFFD

local IS_WORD = {}
for code = 0, 127 do IS_WORD[code] = string.char(code):find("[%w_]") and true end

local function context_at(text, at)
  local before, after = at > 1 and byte(text, at - 1), byte(text, at)
  local context = IS_WORD[before] ~= IS_WORD[after] and BOUNDARY or NO_BOUNDARY
  if not before then context = context | BEGIN_TEXT | BEGIN_LINE end
  if before == NEWLINE then context = context | BEGIN_LINE end
  if not after then context = context | END_TEXT | END_LINE end
  if after == NEWLINE then context = context | END_LINE end
  return context
end

-- Returns the character and its length; nothing at the end. A malformed byte is U+FFFD.
local function character_at(text, at)
  local first = byte(text, at)
  if not first or first < 0x80 then return first, 1 end
  if not utf8.len(text, at, at) then return REPLACEMENT_CHARACTER, 1 end
  return utf8.codepoint(text, at), first < 0xE0 and 2 or first < 0xF0 and 3 or 4
end

-- A character set is a flat, sorted list of ranges: first, last, first, last, and so on.
local function contains(set, character)
  local low, high = 1, #set // 2
  while low <= high do
    local middle = (low + high) // 2
    if character < set[2 * middle - 1] then
      high = middle - 1
    elseif character > set[2 * middle] then
      low = middle + 1
    else
      return true
    end
  end
  return false
end

-- Returns the end of the preferred match from `start`, and leaves its groups in `search.marks`.
local function match_from(program, search, start)
  local operations, operands, following = program.operations, program.operands, program.next
  local text, visited, marks, stack = search.text, search.visited, search.marks, search.stack
  local size, steps = #operations, search.budget.steps
  local pc, at, top = program.start, start, 0
  while true do
    steps = steps - 1
    if steps < 0 then error("the regular expressions take too long for this request", 0) end
    local state = at * size + pc
    local word, bit = visited[state >> 6] or 0, 1 << (state & 63)
    visited[state >> 6] = word | bit
    local operation, operand = word & bit == 0 and operations[pc], operands[pc]
    local goes_on = true
    if operation == "set" then
      local character, length = character_at(text, at)
      goes_on = character and contains(program.sets[operand], character)
      at = at + length
    elseif operation == "alt" then
      stack[top + 1], stack[top + 2], top = operand, at, top + 2
    elseif operation == "capture" then
      -- Push the mark's old value, to restore it on backtracking. A negative number on the stack
      -- identifies such an entry.
      stack[top + 1], stack[top + 2], top = -operand, marks[operand] or false, top + 2
      marks[operand] = at
    elseif operation == "assert" then
      goes_on = operand & ~context_at(text, at) == 0
    elseif operation == "match" then
      search.budget.steps = steps
      return at
    else
      goes_on = operation == "skip"
    end

    pc = following[pc]
    while not goes_on do
      if top == 0 then
        search.budget.steps = steps
        return nil
      end
      pc, at, top = stack[top - 1], stack[top], top - 2
      if pc > 0 then goes_on = true else marks[-pc] = at end
    end
  end
end

local regex = {}

-- Returns the groups of the leftmost match, with the whole match as group 0, or nil. Subtracts the
-- steps that it takes from `budget.steps`, and raises an error when the budget runs out.
function regex.find(program, text, budget)
  local search = { text = text, budget = budget, visited = {}, marks = {}, stack = {} }
  local is_anchored = program.operations[program.start] == "assert"
    and program.operands[program.start] & BEGIN_TEXT ~= 0
  local start = 1
  repeat
    local stop = match_from(program, search, start)
    if stop then
      local groups = { [0] = text:sub(start, stop - 1) }
      for mark, from in pairs(search.marks) do
        if from and mark % 2 == 0 then
          groups[mark // 2] = text:sub(from, search.marks[mark + 1] - 1)
        end
      end
      return groups
    end
    start = start + select(2, character_at(text, start))
  until is_anchored or start > #text + 1
  return nil
end

return regex
